/** Finds the files that a spec names below `--data`. Each way to search is loaded when needed. */
import type { Listings } from '../common/listings.ts';
import { readsCaptions } from '../images/caption-field.ts';
import { selectImages } from '../images/image-dataset.ts';
import type { DataPlan, DataUse, Found, FoundSplits } from './found.ts';
import { readers } from './readers.ts';
import type { DatasetSpec } from './spec.ts';

/**
 * Undefined if the path does not hold the files of the training split under their names. Throws
 * `data-invalid` or `disk`.
 */
export async function findFiles(
  { files, holdOut }: Pick<DatasetSpec, 'files' | 'holdOut'>,
  use: DataUse,
  listings: Listings,
): Promise<Found | undefined> {
  const { path } = use;
  if (path === undefined) return files.kind === 'mnist' ? bundledMnist : undefined;
  switch (files.kind) {
    case 'mnist':
      return undefined;
    case 'file':
      return (await import('./find-splits.ts')).findOneFile(files, path, listings);
    case 'splits':
      return (await import('./find-splits.ts')).findNamed(files, path, listings);
    case 'samples': {
      const { findSamples } = await import('./find-samples.ts');
      return findSamples(files, path, holdOut, readsCaptions(use), listings);
    }
    case 'pairs':
      return (await readers['image-pairs']()).findFiles(files, path, holdOut, listings);
  }
}

const mnistSplit = { format: 'idx', paths: [], isOfSplit: false } as const;
const bundledMnist: FoundSplits = {
  kind: 'splits',
  train: mnistSplit,
  test: mnistSplit,
  notes: [],
  decisions: [],
};

/** Completes a plan from a spec and its files. Throws `data-invalid` for damaged images. */
export function planOf(
  spec: DatasetSpec,
  found: Found,
  use: DataUse,
  listings: Listings,
): DataPlan {
  const { reader } = spec;
  if (reader.kind !== 'images' || found.kind !== 'samples') return { ...use, spec, found };
  return { ...use, spec, found: { ...found, ...selectImages(reader, found, listings) } };
}
