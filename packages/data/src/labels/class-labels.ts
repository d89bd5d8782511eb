/** Reads the labels beside images as the indices of classes, as a `LabelsSpec` says. */
import { nameFirst } from '@lockstep/shared';
import { type Dataset, distinguished, type Field } from '../common/dataset.ts';
import { columnInMemory, fileDataset } from '../common/file-dataset.ts';
import { labelsTopic, readLabelValues } from '../common/label-values.ts';
import { shortList } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { counted, present } from '../common/wording.ts';
import type { LabelSource, LabelsSpec } from '../specs/labels.ts';

/** The topic of the warning about arrays that could be labels, and are not read. */
export const leftOutLabelsTopic = 'labels left out';

/** Recipes find a field in any letter case. */
const isLabel = ({ name }: Pick<Field, 'name'>): boolean => name.toLowerCase() === 'label';

/** Gives a data set the fields `image` and `label` of its spec. */
export function withClassLabels(dataset: Dataset, spec: LabelsSpec): Dataset {
  const { images, source, leftOut } = spec;
  const decisions = present<Decision>([
    ...(dataset.decisions ?? []),
    images !== undefined && {
      topic: 'images',
      summary: `Images: the array '${images}'.`,
      option: '--fields',
    },
    { topic: labelsTopic, summary: describeSource(source), option: '--labels' },
    leftOut.length > 0 && {
      topic: leftOutLabelsTopic,
      summary: leftOut.join(' '),
      isWarning: source === undefined,
    },
  ]);
  const named = withImages({ ...dataset, decisions }, images);
  if (source !== undefined)
    return (isStoredAsIndices(named, source) ? withStoredIndices : withIndices)(named, source);
  // A damaged array `label` stays an error for a recipe that reads it, except with --labels none.
  const isDamaged = named.unusable?.some(isLabel) && !named.stringArrays?.some(isLabel);
  return isDamaged && leftOut.length > 0 ? named : withoutLabels(named);
}

function describeSource(source: LabelSource | undefined): string {
  if (source === undefined) return 'Classes: none.';
  const { field, values, names = values.map(String) } = source;
  return `Classes: ${values.length.toLocaleString('en')}, from '${field}': ${shortList(names)}.`;
}

const areIndices = ({ values }: LabelSource): boolean =>
  values.every((value, index) => value === index);

/** Whether the labels need no conversion, as MNIST's do not. The data then keeps its SHA-256. */
function isStoredAsIndices({ fields }: Dataset, source: LabelSource): boolean {
  const field = fields.find(({ name }) => name === source.field);
  return (
    field?.name === 'label' &&
    field.shape.length === 0 &&
    field.dtype !== 'float32' &&
    areIndices(source) &&
    field.names?.length === source.names?.length
  );
}

/** The labels of a test split may go beyond the classes of the training split. */
function withStoredIndices(dataset: Dataset, { field, values }: LabelSource): Dataset {
  if (readLabelValues(dataset, field)!.every((label) => Number(label) < values.length))
    return dataset;
  const fields = dataset.fields.map((each): Field =>
    each.name === field ? { ...each, hasUnknownClasses: true } : each,
  );
  return { ...dataset, fields };
}

/** The images come first, since recipes read the first images as `real`. */
function withImages(dataset: Dataset, name: string | undefined): Dataset {
  const field = dataset.fields.find((each) => each.name === name);
  if (field === undefined) return dataset;
  return {
    ...distinguished(dataset, `with the images ${name}`),
    fields: [
      { storedName: field.name, ...field, name: 'image' },
      ...dataset.fields.filter((each) => each !== field),
    ],
    read: (wanted, ...rest) => dataset.read(wanted === 'image' ? field.name : wanted, ...rest),
  };
}

function withoutLabels(dataset: Dataset, source = 'label'): Dataset {
  const isOther = (each: Pick<Field, 'name'>): boolean => !isLabel(each) && each.name !== source;
  return {
    ...dataset,
    fields: dataset.fields.filter(isOther),
    unusable: (dataset.unusable ?? []).filter(isOther),
  };
}

/** A test split may have classes that the training split lacks. Their samples get the index -1. */
function withIndices(dataset: Dataset, source: LabelSource): Dataset {
  const labels = readLabelValues(dataset, source.field) ?? [];
  const indexOf = new Map(source.values.map((value, index) => [value, index]));
  const indices = Int32Array.from(labels, (label) => indexOf.get(label) ?? -1);
  const { length: unknownCount } = indices.filter((index) => index < 0);
  const others = withoutLabels(dataset, source.field);
  if (unknownCount === indices.length) {
    const reason = `${dataset.source} has a split whose '${source.field}' has no label of a trained class. Add such labels, or evaluate on a share of the training samples: --hold-out 0.1.`;
    return { ...others, unusable: [...others.unusable!, { name: 'label', reason }] };
  }
  const field: Field = {
    ...labelField(source),
    ...(unknownCount > 0 && { hasUnknownClasses: true }),
  };
  const columns = [columnInMemory(field, dataset.source, indices)];
  const stored = fileDataset({ source: dataset.source, count: dataset.count, columns });
  const labelled: Dataset = {
    ...distinguished(others, `with the classes ${JSON.stringify([source.field, source.values])}`),
    fields: [...others.fields, field],
    read: (name, ...rest) => (name === field.name ? stored : dataset).read(name, ...rest),
  };
  if (unknownCount === 0) return labelled;
  const unknown = [...new Set(labels)].filter((label) => !indexOf.has(label)).map(String);
  const note = `${dataset.source}: ${counted(unknownCount, 'sample counts', 'samples count')} as wrong, whose classes are not trained: ${nameFirst(unknown.toSorted(), 10)}.`;
  return { ...labelled, notes: [...(dataset.notes ?? []), note] };
}

function labelField(source: LabelSource): Field {
  const { field: storedName, values, names } = source;
  const field = { name: 'label', shape: [], dtype: 'int32', storedName } as const;
  if (areIndices(source)) return { ...field, vocabulary: values.length, ...(names && { names }) };
  return { ...field, names: names ?? values.map(String), ...(names && { values }) };
}
