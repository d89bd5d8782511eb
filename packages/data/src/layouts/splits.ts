/** Finds the samples of a split: by their folders, by a list of their names, or by a column. */
import type { ListedFile } from '../common/file-list.ts';
import type { SplitSource } from '../specs/layouts.ts';
import { type Annotation, valuesIn } from './annotations.ts';
import { describeColumns } from './columns.ts';
import type { SampleKind } from './sample-kind.ts';

export interface Samples {
  readonly path: string;
  readonly kind: SampleKind;
  readonly samples: readonly ListedFile[];
  readonly annotations: readonly Annotation[];
  readonly foldersOf: (file: ListedFile) => readonly string[];
}

export function samplesIn(
  { samples, annotations, foldersOf }: Samples,
  source: SplitSource,
): readonly ListedFile[] {
  if ('folder' in source)
    return source.folder === ''
      ? samples
      : samples.filter((file) => `${foldersOf(file).join('/')}/`.startsWith(`${source.folder}/`));
  if ('folders' in source)
    return samples.filter((file) => foldersOf(file).includes(source.folders));
  if ('list' in source) {
    const named = new Set(
      annotations.find(({ name }) => name === source.list)?.rows.map(([file]) => file),
    );
    return samples.filter((file) => named.has(file));
  }
  const values = valuesIn(annotations, source);
  return samples.filter((file) => values.get(file)?.[0] === source.value);
}

export function describeSplit(source: SplitSource): string {
  if ('folder' in source) return source.folder === '' ? '' : ` in ${source.folder}`;
  if ('folders' in source) return ` in folders called ${source.folders}`;
  return 'list' in source
    ? ` that ${source.list} names`
    : ` with '${source.value}' in ${describeColumns(source)}`;
}

/** The samples of a split, with their folders below that of the split, or around it. */
export function splitOf(all: Samples, source: SplitSource): Samples {
  const depth = 'folder' in source && source.folder !== '' ? source.folder.split('/').length : 0;
  const samples = samplesIn(all, source);
  const below = new Map(
    [...new Set(samples.map(all.foldersOf))].map((folders) => [
      folders,
      folders.slice(depth).filter((name) => !('folders' in source) || name !== source.folders),
    ]),
  );
  return { ...all, samples, foldersOf: (file) => below.get(all.foldersOf(file))! };
}

/** The training split: the samples of `train` that are in none of the `others`. */
export function trainingSplitOf(
  all: Samples,
  train: SplitSource,
  others: readonly SplitSource[],
): Samples {
  // `--splits test=FOLDER` leaves all others for training.
  const heldOut = new Set(others.flatMap((source) => samplesIn(all, source)));
  return splitOf({ ...all, samples: all.samples.filter((file) => !heldOut.has(file)) }, train);
}
