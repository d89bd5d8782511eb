/** Finds the folders of the splits of tables and arrays, such as `Training/` and `val/`. */
import type { FolderMeaning } from '../common/data-request.ts';
import type { Split } from '../common/dataset.ts';
import type { Folder } from '../common/folder.ts';
import { refuseData } from '../common/refuse-data.ts';
import { partFor, partOfFolder } from '../common/split-names.ts';

/** The name of each split's folder; undefined if the data has no such folders. `meaning`: `--folders`. */
export function splitFolders({ path, folders }: Folder, meaning: FolderMeaning): Readonly<Record<Split, string | undefined>> | undefined {
  const parts = folders.map(partOfFolder);
  if (meaning === 'classes' || meaning === 'none' || parts.every((part) => part === undefined)) return undefined;
  const nameOf = (part: (typeof parts)[number]): string | undefined => (part === undefined ? undefined : folders[parts.indexOf(part)]);
  const double = folders.find((_, index) => parts[index] !== undefined && parts.indexOf(parts[index]) !== index);
  if (double !== undefined)
    refuseData(`${path} has two folders for one split, ${nameOf(partOfFolder(double))} and ${double}. Rename one of them.`);
  return { train: nameOf(partFor('train', parts)), test: nameOf(partFor('test', parts)) };
}
