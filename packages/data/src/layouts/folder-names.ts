/**
 * Reads the names of the folders above a sample: without shards, endings of archives, and folders
 * that repeat the name of the one above.
 */
import { archiveEnding, isParquet } from '../common/file-kinds.ts';
import { folderOf, type ListedFile } from '../common/file-list.ts';
import { partIn } from '../common/split-names.ts';

/**
 * Matches numbered archives: `00017`, `images_2`. ImageNet has an archive for each class, such as
 * `n01440764`.
 */
const shard =
  /^(?!n\d{8}$)(.*\d{2}|.*(part|shard|chunk|batch|images|data|train|test|val)[ _-]?\d)$/i;

function meaningOf(folder: string): string | string[] | undefined {
  // CycleGAN's `trainA` is a split and a class.
  if (/^(train|test|val)[A-Z]$/.test(folder)) return [folder.slice(0, -1), folder.slice(-1)];
  const stem = folder.replace(archiveEnding, '');
  if (!isParquet(folder) && (stem === folder || !shard.test(stem))) return stem;
  return partIn(stem);
}

/** The folders of each file, from the outermost on. Files of one folder share the array. */
export function createFoldersOf(): (file: ListedFile) => readonly string[] {
  const known = new Map<string, readonly string[]>();
  return ({ name }) => {
    const folder = folderOf(name);
    if (!known.has(folder)) {
      const raw = folder.split('/').slice(0, -1);
      // An archive often holds one folder of its own name.
      const meant = raw.flatMap((each, index) =>
        each === raw[index - 1]?.replace(archiveEnding, '') ? [] : (meaningOf(each) ?? []),
      );
      known.set(
        folder,
        meant.filter((each, index) => each !== meant[index - 1]),
      );
    }
    return known.get(folder)!;
  };
}
