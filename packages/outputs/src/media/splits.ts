/** Reads the data of a run of music, sound or video, to compare generated samples with. */
import {
  type Dataset,
  fieldBytes,
  fieldOf,
  numbersIn,
  loadDataset,
  type Split,
} from '@lockstep/data/core';
import type { RecipeMedium, Sample } from '@lockstep/data/media';
import type { RunDescription } from '../common/trained-model.ts';
import type { RecipeMedia, Samples } from './media-output.ts';

/** Opens a split for `work`. Throws `data-invalid`. */
export async function withSplit<T>(
  { dataRequest }: RunDescription,
  split: Split,
  work: (dataset: Dataset) => T,
): Promise<T> {
  const dataset = await loadDataset({ ...dataRequest, split });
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

/** Reads at most `most` samples, evenly spaced. */
export function readSpacedSamples(
  dataset: Dataset,
  { field }: RecipeMedium,
  most: number,
): Samples {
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
 * Returns a warning about the samples that copy the training data. Undefined if none does, or the
 * medium cannot tell. Throws `data-invalid`.
 */
export async function findCopies(
  samples: readonly Sample[],
  media: RecipeMedia,
  model: RunDescription,
): Promise<string | undefined> {
  const { warnOfCopies } = await media.output.loadScores();
  if (warnOfCopies === undefined) return undefined;
  return withSplit(model, 'train', (dataset) => {
    function* training(): Generator<Sample> {
      for (let id = 0; id < dataset.count; id += 1) yield read(dataset, media.field, id)!;
    }
    return warnOfCopies(samples, { [Symbol.iterator]: training }, media.format);
  });
}
