/**
 * Finds the files of other kinds that belong to a sample, in whatever folder they lie: transcripts,
 * thumbnails, lists of beats.
 */
import { isText } from '../common/file-kinds.ts';
import {
  baseOf,
  bytesOf,
  folderOf,
  grouped,
  type ListedFile,
  withoutEnding,
} from '../common/file-list.ts';

/** A sample has some files at most. More of them are data of their own. */
const mostPerSample = 16;

/** Whether images are so small beside the samples that they merely illustrate them. */
export const areThumbnails = (
  images: readonly ListedFile[],
  samples: readonly ListedFile[],
): boolean => 5 * bytesOf(images) < bytesOf(samples);

const keyOf = (name: string): string => baseOf(name).normalize('NFC').toLowerCase();

/**
 * The `files` that belong to one of the `samples`. Such a file has a name that begins with the
 * sample's (`1.normalized.txt` for `1.wav`), or lies in a folder of that name. A text also belongs
 * to the only sample in its folder, if samples have folders of their own.
 */
export function belongingTo(
  samples: readonly ListedFile[],
  files: readonly ListedFile[],
): Set<ListedFile> {
  const byStem = grouped(samples, ({ name }) => withoutEnding(keyOf(name)));
  const byFolder = grouped(samples, ({ name }) => folderOf(name));
  const ownersOf = ({ name }: ListedFile): readonly ListedFile[] | undefined => {
    const key = keyOf(name);
    const starts = [...key.matchAll(/[ ._-]/g)].map(({ index }) => key.slice(0, index));
    const stem = [...starts.toReversed(), keyOf(folderOf(name).slice(0, -1))].find((each) =>
      byStem.has(each),
    );
    if (stem !== undefined) return byStem.get(stem);
    const beside = byFolder.get(folderOf(name));
    return isText(name) && beside?.length === 1 && byFolder.size > 1 ? beside : undefined;
  };
  return new Set(
    [...grouped(files, ownersOf)].flatMap(([owners, own]) =>
      own.length <= mostPerSample * (owners?.length ?? 0) ? own : [],
    ),
  );
}
