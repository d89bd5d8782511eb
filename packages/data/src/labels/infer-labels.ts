/** Finds the labels beside images in arrays or a table of pixels, and the classes that they have. */
import { elementCount, EncodingError, shellWord } from '@lockstep/shared';
import type { Dataset, Field } from '../common/dataset.ts';
import type { DataRequest } from '../common/data-request.ts';
import { type LabelValue, readLabelValues } from '../common/label-values.ts';
import { asRefusal, refuseData, shortList } from '../common/refuse-data.ts';
import { named } from '../common/samples.ts';
import { imageCandidates } from '../pixels/image-shape.ts';
import type { LabelSource, LabelsSpec } from '../specs/labels.ts';

/**
 * What Hugging Face, Keras, scikit-learn, torchvision and `numpy.savez(path, x, y)` call labels. Of
 * several, the first in this list is taken.
 */
const usualNames =
  'label labels y target targets fine_label fine_labels class classes category arr_1'.split(' ');
/** What they call the list that has a name for each value of the labels. */
const listOfNames = /^(classes|(class|label|target)_?names)$/i;

const longestName = 256;
/** From this many samples on, labels that all differ are taken for identifiers. */
const fewestIdentifiers = 20;

type Choices = Pick<DataRequest, 'labels' | 'fields'>;
type NamedArray = Pick<Field, 'name' | 'storedName'>;

/**
 * `dataset`: the whole training split, after `--fields`. Returns undefined if it has no images, or
 * leaves nothing to decide. Throws `data-invalid` if a flag names labels that give no classes.
 */
export function inferLabels(dataset: Dataset, choices: Choices): LabelsSpec | undefined {
  const image = findImages(dataset.fields);
  if (image === undefined) return undefined;
  const images = image.name === 'image' ? undefined : image.name;
  if (choices.labels === 'none') return { images, leftOut: [] };
  const typed = choices.labels ?? (/(^|,)label=/.test(choices.fields ?? '') ? 'label' : undefined);
  if (typed !== undefined) return { images, source: readTyped(dataset, typed), leftOut: [] };

  let source: LabelSource | undefined;
  const leftOut: string[] = [];
  for (const array of listCandidates(dataset, image)) {
    const isUsual = rankOf(array) < usualNames.length;
    const classes = readClasses(dataset, array.name, isUsual && source === undefined);
    const subject = `The array '${array.storedName ?? array.name}'`;
    if (typeof classes === 'string') {
      const strings = dataset.stringArrays?.find(({ name }) => name === array.name);
      if (isUsual || strings?.count === dataset.count)
        leftOut.push(`${subject} is not read as labels: ${classes}`);
      continue;
    }
    const doubt = findDoubt(classes, dataset.count);
    if (isUsual && doubt === undefined && source === undefined) source = classes;
    else if (isUsual || !areIdentifiers(classes, dataset.count))
      leftOut.push(
        `${subject} could be labels, and is left out${doubt === undefined ? '' : `, since ${doubt}`}. --labels ${shellWord(array.name)} takes each of its values as a class.`,
      );
  }
  const list = findListOfNames(dataset);
  if (list !== undefined && typeof source?.values[0] === 'number' && source.names === undefined)
    leftOut.push(
      `The array '${list.name}' does not name the classes: class names need the dtype str, and a distinct name at the index of each label.`,
    );
  return (images ?? source ?? leftOut[0]) === undefined ? undefined : { images, source, leftOut };
}

function rankOf({ name }: NamedArray): number {
  const rank = usualNames.indexOf(name.toLowerCase());
  return rank < 0 ? usualNames.length : rank;
}

/**
 * The images have been read as bytes by now. Bytes in any other shape come last, and are no images
 * if they are named as labels, which may be one-hot.
 */
function findImages(fields: readonly Field[]): Field | undefined {
  const bytes = fields.filter(({ dtype, shape }) => dtype === 'uint8' && elementCount(shape) > 1);
  return (
    fields.find(({ name }) => name === 'image') ??
    [...imageCandidates(bytes), ...bytes].find(
      (field) => field.shape.length > 1 || rankOf(field) === usualNames.length,
    )
  );
}

/** The arrays beside the images, the likeliest labels first, without a list of class names. */
function listCandidates(dataset: Dataset, image: Field): NamedArray[] {
  const { fields, unusable = [] } = dataset;
  const list = findListOfNames(dataset);
  return [
    ...fields.filter((field) => field !== image),
    ...unusable.filter(({ name }) => name !== list?.name),
  ].toSorted((one, other) => rankOf(one) - rankOf(other));
}

function readTyped(dataset: Dataset, typed: string): LabelSource {
  const { source, fields, stringArrays = [], unusable = [] } = dataset;
  const array =
    named<NamedArray>(typed, [...fields, ...stringArrays]) ??
    named(typed, unusable) ??
    refuseData(
      `--labels ${typed}: ${source} has no such array. Give one of ${shortList([...fields, ...unusable].map(({ name }) => name))}, or none.`,
    );
  const classes = readClasses(dataset, array.name, true);
  return typeof classes === 'string'
    ? refuseData(`${source}: '${typed}' cannot be read as labels: ${classes}`)
    : classes;
}

/**
 * Returns the classes in an array, or else why it has none, as the end of a sentence. One that
 * `isWanted` and lacks only `--encoding` is refused: the run would go on without its labels.
 */
function readClasses(dataset: Dataset, name: string, isWanted: boolean): LabelSource | string {
  const field = dataset.fields.find((each) => each.name === name);
  if (field !== undefined && field.shape.filter((size) => size > 1).length > 1)
    return `it has ${field.shape.join(' x ')} numbers for each image, but a label must be a single value.`;
  let labels: LabelValue[] | undefined;
  try {
    labels = readLabelValues(dataset, name);
  } catch (error) {
    if (isWanted && error instanceof EncodingError) throw error;
    return asRefusal(error).message;
  }
  if (labels === undefined) return explainUnreadable(dataset, name);
  const wrong = labels.findIndex((label) => !isClass(label, field));
  if (wrong >= 0) return explainValue(wrong, labels[wrong]!, field);
  const values = sortValues([...new Set(labels)]);
  return { field: name, values, names: field && findNames(dataset, field, values as number[]) };
}

/** Integers are sorted by size, also if they are stored as strings, and names by code unit. */
function sortValues(values: readonly LabelValue[]): LabelValue[] {
  const sorted = values.toSorted((one, other) => (one < other ? -1 : 1));
  return sorted.every((value) => /^-?\d+$/.test(String(value)))
    ? sorted.toSorted((one, other) => Number(one) - Number(other))
    : sorted;
}

function isClass(label: LabelValue, field: Field | undefined): boolean {
  if (typeof label === 'string') return label !== '' && label.length <= longestName;
  // Larger floats may have been rounded, and two classes have become one.
  return Number.isInteger(label) && (field!.dtype !== 'float32' || Math.abs(label) < 2 ** 24);
}

function explainValue(sample: number, label: LabelValue, field: Field | undefined): string {
  if (field === undefined)
    return `sample ${sample} has a string of ${String(label).length} characters, and the name of a class has 1 to ${longestName}.`;
  return elementCount(field.shape) > 1
    ? `the row of sample ${sample} is not one-hot, and each image needs exactly one class.`
    : `sample ${sample} holds the float ${Number(Number(label).toPrecision(7))}. Save an integer or a string for each image.`;
}

function explainUnreadable({ stringArrays, unusable, count }: Dataset, name: string): string {
  const strings = stringArrays?.find((each) => each.name === name);
  return strings === undefined
    ? unusable!.find((each) => each.name === name)!.reason
    : `it has ${strings.count} strings for ${count} images.`;
}

/** An array with a string for each sample holds labels, whatever it is called. */
const findListOfNames = (dataset: Dataset) =>
  dataset.stringArrays?.find(
    ({ name, count }) => listOfNames.test(name) && count !== dataset.count,
  );

function readListOfNames(dataset: Dataset): string[] | undefined {
  try {
    return findListOfNames(dataset)?.read();
  } catch (error) {
    if (error instanceof EncodingError) throw error;
    // The log says that the list is not used.
    asRefusal(error);
    return undefined;
  }
}

/**
 * Looks the values up in the data's list of names, if that has a name of its own for each. The list
 * belongs to the likeliest labels, not to every array that `--labels` may name.
 */
function findNames(dataset: Dataset, field: Field, values: readonly number[]): Field['names'] {
  const isLikeliest = dataset.fields.every((other) => rankOf(field) <= rankOf(other));
  const list = field.names ?? (isLikeliest ? readListOfNames(dataset) : undefined);
  const names = values.map((value) => list?.[value] ?? '');
  const areUsable =
    names.every((name) => isClass(name, undefined)) && new Set(names).size === names.length;
  return areUsable ? names : undefined;
}

const areIdentifiers = ({ values }: LabelSource, samples: number): boolean =>
  samples >= fewestIdentifiers && values.length === samples;

/** Says why labels may be no classes, so that only `--labels` takes them. */
function findDoubt(source: LabelSource, samples: number): string | undefined {
  const { values } = source;
  if (areIdentifiers(source, samples)) return 'no two images have the same value';
  // As in Hugging Face and scikit-learn. Beside 1 alone, it is the negative class.
  const marksUnlabelled = values[0] === -1 && values.join() !== '-1,1';
  return marksUnlabelled ? 'its -1 may mark images without a label' : undefined;
}
