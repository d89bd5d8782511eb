/** Reads the captions of images: from a column, a text beside each image, or their names. */
import type { ListedFile } from '../common/file-list.ts';
import type { CaptionSource } from '../specs/layouts.ts';
import { valuesIn } from './annotations.ts';
import { describeColumns } from './columns.ts';
import { wordsOfName } from './file-names.ts';
import type { Samples } from './splits.ts';

/** The captions of each sample that has any. */
export function captionsOf(
  { samples, annotations }: Samples,
  source: CaptionSource,
): Map<ListedFile, readonly string[]> {
  if (source === 'none') return new Map();
  if (source === 'names') return new Map(samples.map((file) => [file, [wordsOfName(file.name)]]));
  const values = valuesIn(annotations, source);
  return new Map(samples.flatMap((file) => (values.has(file) ? [[file, values.get(file)!]] : [])));
}

export const describeCaptions = (source: Exclude<CaptionSource, 'none'>): string =>
  source === 'names' ? 'the names of the files' : describeColumns(source);
