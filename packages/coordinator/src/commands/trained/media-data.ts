/** The data of a run of music, sound or video, to compare generated samples with. */
import {
  type Dataset,
  fieldBytes,
  fieldOf,
  numbersIn,
  openDataset,
  type RecipeMedium,
  type Sample,
  type Samples,
  type Split,
} from '@lockstep/data';
import type { TrainedRun } from './trained-run.ts';

/** Opens a split for `work`. Throws `data-invalid`. */
export async function withSplit<T>(
  { prepared }: TrainedRun,
  split: Split,
  work: (dataset: Dataset) => T,
): Promise<T> {
  const dataset = await openDataset({ ...prepared.plan.request, split });
  try {
    return work(dataset);
  } finally {
    dataset.close();
  }
}

function read(dataset: Dataset, name: string, id: number): Sample | undefined {
  const field = fieldOf({ name }, dataset);
  if (field === undefined) return undefined;
  const bytes = new Uint8Array(fieldBytes(field));
  dataset.read(field.name, Uint32Array.of(id), bytes);
  return numbersIn(field.dtype, bytes);
}

/** At most `most` samples, at equal distances. */
export function someSamples(dataset: Dataset, { field }: RecipeMedium, most: number): Samples {
  const count = Math.min(most, dataset.count);
  const ids = Array.from({ length: count }, (_, index) =>
    Math.floor((index * dataset.count) / count),
  );
  return {
    samples: ids.map((id) => read(dataset, field, id)!),
    labels: ids.map((id) => read(dataset, 'label', id)?.[0] ?? 0),
  };
}

/**
 * A sentence on the samples that copy the training data. Undefined if none does, or the medium
 * cannot tell. Throws `data-invalid`.
 */
export async function copiesAmong(
  samples: readonly Sample[],
  media: RecipeMedium,
  run: TrainedRun,
): Promise<string | undefined> {
  const reader = await media.medium.loadReader();
  if (reader.warnOfCopies === undefined) return undefined;
  return withSplit(run, 'train', (dataset) => {
    function* training(): Generator<Sample> {
      for (let id = 0; id < dataset.count; id += 1) yield read(dataset, media.field, id)!;
    }
    return reader.warnOfCopies!(samples, { [Symbol.iterator]: training }, media.format);
  });
}
