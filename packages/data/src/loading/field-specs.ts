/**
 * Describes a data set for a recipe function: the specification of each field, and the number of
 * samples.
 */
import {
  type ClassSpec,
  type DataSpec,
  elementCount,
  maximumStandardized,
  type NumberSpec,
  type RealSpec,
  type RecipeArguments,
} from '@lockstep/shared';
import type { Dataset, Field } from '../common/dataset.ts';
import { describeMoments, type Moments } from '../common/moments.ts';
import { readInPortions } from '../common/reading.ts';
import { refuseData } from '../common/refuse-data.ts';
import { captionField, exampleCaptions, isCaption } from '../images/caption-field.ts';

/** The most characters of a data set's description, without the names and values of classes. */
const maximumData = 50_000;
/** The most bytes of those, which travel to the workers in one message. */
const maximumClassBytes = 8 * 2 ** 20;

type ReadableDataset = Pick<Dataset, 'count' | 'read' | 'isResident'>;
type DescribedData = ReadableDataset & Pick<Dataset, 'source' | 'fields' | 'expectedCount'>;

/**
 * Describes a data set for a recipe function. Grids are drawn for captions of `heldOut`, the test
 * split, which the model does not learn.
 */
export function givenData(
  dataset: DescribedData,
  heldOut: DescribedData = dataset,
): Omit<RecipeArguments, 'settings'> {
  const target = dataset.fields.find(({ isTarget }) => isTarget);
  const isCategoryInput = (field: Field): boolean =>
    target !== undefined &&
    field.names !== undefined &&
    ![target.name, target.lastValueField].includes(field.name);
  const fields = Object.fromEntries(
    dataset.fields.map((field) => [
      field.name,
      {
        ...specOf(field, dataset),
        ...(isCategoryInput(field) && findUnvariedClasses(field, dataset)),
        ...(field.medium && { medium: field.medium }),
      },
    ]),
  );
  const caption = fields[captionField];
  // The test split may lack captions that the training split has.
  const shown = [heldOut, dataset].find((each) => each.fields.some(isCaption));
  if (caption !== undefined && shown !== undefined)
    fields[captionField] = { ...caption, examples: exampleCaptions(shown) };
  const real = Object.values(fields).find(
    (spec): spec is RealSpec => 'range' in spec && spec.medium === undefined,
  );
  // Data without images gets a specification too: `checkFields` refuses recipes that read it, and
  // says what to do.
  const image = fields['image'] ?? real ?? { shape: [28, 28, 1], range: [0, 1] };
  const oneClass: ClassSpec = { shape: [], dtype: 'int32', classes: 1 };
  const data = { label: oneClass, ...fields, image: image as RealSpec };
  checkSize(data, dataset);
  return {
    data,
    real: real ?? data.image,
    samples: dataset.expectedCount ?? dataset.count,
    ...(target && { target: targetOf(target, dataset) }),
  };
}

/** Throws `data-invalid` if the description of the data is too large for a recipe. */
function checkSize(
  data: Readonly<Record<string, object>>,
  { source, fields }: DescribedData,
): void {
  const withoutClasses = Object.entries(data).map(([name, spec]) => [
    name,
    { ...spec, names: undefined, values: undefined, unvaried: undefined },
  ]);
  if (JSON.stringify(Object.fromEntries(withoutClasses)).length > maximumData)
    refuseData(
      `${source} has ${fields.length} fields, which are more than a recipe can adapt to. Put numbers that belong together into one array, with numpy.save.`,
    );
  const bytes = Buffer.byteLength(
    JSON.stringify(fields.map(({ names, values }) => [names, values])),
  );
  if (bytes > maximumClassBytes)
    refuseData(
      `${source}: the names of the classes take ${bytes} bytes, and the limit is ${maximumClassBytes}. Shorten them, or leave out rare classes.`,
    );
}

/**
 * The classes of labels that are rows: one-hot, as Keras has them, or with one number, as in
 * MedMNIST. Undefined for other labels.
 */
export function classesOfRows(dataset: DescribedData): ClassSpec | undefined {
  const field = dataset.fields.find(({ name, shape }) => name === 'label' && shape.length === 1);
  const classes = field && (field.shape[0] === 1 ? countClasses(field, dataset) : field.shape[0]);
  return classes === undefined
    ? undefined
    : { shape: [], dtype: 'int32', classes: Math.ceil(classes) };
}

function targetOf(field: Field, dataset: ReadableDataset): NonNullable<RecipeArguments['target']> {
  const { name, storedName = name, names, lastValueField } = field;
  const target = { field: name, column: storedName };
  const ofSeries = lastValueField !== undefined && { lastValueField };
  if (names === undefined) {
    let least = Infinity;
    for (const values of readInPortions(dataset, field))
      for (const value of values) least = Math.min(least, value);
    return { ...target, ...(Number.isFinite(least) && { least }), ...ofSeries };
  }
  const classCounts = names.map(() => 0);
  for (const values of readInPortions(dataset, field))
    for (let index = 0; index < values.length; index += 1) classCounts[values[index]!]! += 1;
  return { ...target, classCounts, ...ofSeries };
}

function specOf(field: Field, dataset: ReadableDataset): DataSpec {
  const { shape, dtype, vocabulary, names, values } = field;
  if (dtype === 'uint8' && shape.length > 0)
    return { shape: shape.length === 2 ? [...shape, 1] : shape, range: [0, 1] };
  if (dtype === 'float32') return { shape, dtype, ...momentsOf(field, dataset) };
  const classes =
    names?.length ?? vocabulary ?? (shape.length === 0 ? countClasses(field, dataset) : undefined);
  return {
    shape,
    dtype: 'int32',
    ...(classes === undefined ? {} : { classes }),
    ...(names && { names, ...(values && { values }) }),
  };
}

/**
 * Mean and standard deviation of each element of a field, without missing values. Empty for large
 * samples, and for data on the disk.
 */
function momentsOf(field: Field, dataset: ReadableDataset): Moments {
  const elements = elementCount(field.shape);
  if (!dataset.isResident || elements > maximumStandardized) return {};
  // Single numbers take little memory, so they are read only once.
  const kept = elements === 1 ? [...readInPortions(dataset, field)] : undefined;
  /** The mean of each element, or with `centres` that of its squared distance from its centre. */
  const meansOf = (centres?: Float64Array): Float64Array => {
    const sums = new Float64Array(elements);
    const counts = new Float64Array(elements);
    for (const values of kept ?? readInPortions(dataset, field))
      for (let element = 0; element < elements; element += 1) {
        const centre = centres?.[element];
        let sum = sums[element]!;
        let count = 0;
        for (let index = element; index < values.length; index += elements) {
          const value = values[index]!;
          if (Number.isNaN(value)) continue;
          sum += centre === undefined ? value : (value - centre) ** 2;
          count += 1;
        }
        sums[element] = sum;
        counts[element]! += count;
      }
    return sums.map((sum, element) => sum / Math.max(1, counts[element]!));
  };
  const means = meansOf();
  const deviations = meansOf(means).map(Math.sqrt);
  if (![...means, ...deviations].every(Number.isFinite)) return {};
  return describeMoments(field, [...means], [...deviations]);
}

/**
 * The classes of an input that training never tells from each other. A table's categories are those
 * of all its rows, also of the held-out ones.
 */
function findUnvariedClasses(field: Field, dataset: ReadableDataset): Pick<NumberSpec, 'unvaried'> {
  const seen = new Set<number>();
  for (const values of readInPortions(dataset, field)) for (const value of values) seen.add(value);
  const [first = -1] = seen;
  if (seen.size === 1 && first >= 0) return { unvaried: { onlyClass: first } };
  const absentClasses = [...field.names!.keys()].filter((index) => !seen.has(index));
  return absentClasses.length === 0 ? {} : { unvaried: { absentClasses } };
}

/**
 * The number of classes in a field: one more than the highest value. Undefined if one is below 0.
 */
function countClasses(field: Field, dataset: ReadableDataset): number | undefined {
  let highest = 0;
  for (const values of readInPortions(dataset, field))
    for (const value of values) {
      if (value < 0) return undefined;
      highest = Math.max(highest, value);
    }
  return highest + 1;
}
