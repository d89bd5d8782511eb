/** The classes of samples as a field of a data set. */
import { sha256 } from '@lockstep/shared';
import { type Dataset, distinguished, type Field } from '../common/dataset.ts';
import { columnInMemory, fileDataset } from '../common/file-dataset.ts';
import type { SampleSet } from '../layouts/sample-set.ts';

/** Adds the field `label`, if the samples have classes. */
export function withLabels(samples: Dataset, { directory, labels }: SampleSet): Dataset {
  if (labels === undefined) return samples;
  const { classes, numbers, areFolders } = labels;
  const field: Field = {
    name: 'label',
    shape: [],
    dtype: 'int32',
    names: classes,
    ...(numbers.some((number) => number >= classes.length) && { hasUnknownClasses: true }),
  };
  const columns = [columnInMemory(field, directory, Int32Array.from(numbers))];
  const stored = fileDataset({ source: directory, count: samples.count, columns });
  return {
    ...(areFolders
      ? samples
      : distinguished(samples, `with labels ${sha256(JSON.stringify([classes, numbers]))}`)),
    fields: [...samples.fields, field],
    read: (name, ids, out, random) =>
      (name === field.name ? stored : samples).read(name, ids, out, random),
  };
}
