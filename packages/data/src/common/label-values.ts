/** Reads labels as their file has them: numbers, one-hot rows or strings. */
import { elementCount } from '@lockstep/shared';
import { type Dataset, type Field, idsInPortions } from './dataset.ts';
import { classesOfOneHot, readField } from './reading.ts';

export type LabelValue = number | string;

/** The topic of the decision on where a data set's classes come from. */
export const labelsTopic = 'labels';

const labelsAtATime = 4096;

/** Reads the labels of some samples. A row that is not one-hot gives NaN. */
export function readLabelNumbers(
  dataset: Pick<Dataset, 'read'>,
  field: Field,
  ids: Uint32Array,
): number[] {
  const numbers = readField(dataset, field, ids);
  const width = elementCount(field.shape);
  return width === 1 ? [...numbers] : classesOfOneHot(numbers, width);
}

/** Reads the label of every sample. Undefined if no array of this name has a row for each. */
export function readLabelValues(dataset: Dataset, name: string): LabelValue[] | undefined {
  const field = dataset.fields.find((each) => each.name === name);
  if (field !== undefined)
    return [...idsInPortions(dataset.count, labelsAtATime)].flatMap((ids) =>
      readLabelNumbers(dataset, field, ids),
    );
  const strings = dataset.stringArrays?.find((each) => each.name === name);
  return strings?.count === dataset.count ? strings.read() : undefined;
}
