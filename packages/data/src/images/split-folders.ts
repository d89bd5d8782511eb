/** Finds the folders of the splits, such as `Training/` and `val/`. Beside other folders of images, `train/` may also be a class. */
import { join } from 'node:path';
import type { FolderMeaning } from '../common/data-request.ts';
import { isTableOfCaptions } from './captions.ts';
import type { Split } from '../common/dataset.ts';
import type { Folder } from '../common/folder.ts';
import { foldersIn, holdsPictures } from './picture-folder.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { isTable, partFor, partOfFolder } from '../common/split-names.ts';

interface SplitFolders {
  /** The name of each split's folder; undefined if the data has no splits. */
  readonly split: Readonly<Record<Split, string | undefined>> | undefined;
  readonly notes: readonly string[];
}

/** Finds the folders of the splits. `meaning`: whether folders with the names of splits are splits or classes (`--folders`). */
export async function splitFolders({ path, folders, files }: Folder, meaning: FolderMeaning): Promise<SplitFolders> {
  const parts = folders.map(partOfFolder);
  const named = folders.filter((_, index) => parts[index] !== undefined);
  if (meaning === 'classes' || meaning === 'none' || named.length === 0) return { split: undefined, notes: [] };
  const nameOf = (part: (typeof parts)[number]): string | undefined => (part === undefined ? undefined : folders[parts.indexOf(part)]);
  const split = { train: nameOf(partFor('train', parts)), test: nameOf(partFor('test', parts)) };
  const hasBoth = split.train !== undefined && split.test !== undefined;
  if (meaning === 'auto' && !hasBoth) {
    const others = folders.filter((name) => !named.includes(name));
    const other = others[(await foldersIn({ path, folders: others })).findIndex(holdsPictures)];
    if (other !== undefined && (await foldersIn({ path, folders: named })).some(holdsPictures)) {
      const [is, has] = named.length === 1 ? ['is a class', 'holds'] : ['are classes', 'hold'];
      const sentence = `${join(path, named.join(', '))} ${is}, since other folders beside it hold pictures too (${other}). If it ${has} a split, give --folders splits.`;
      return { split: undefined, notes: [sentence] };
    }
  }
  const double = folders.find((_, index) => parts[index] !== undefined && parts.indexOf(parts[index]) !== index);
  if (double !== undefined)
    refuseData(
      `${path} has two folders for one split, ${nameOf(partOfFolder(double))} and ${double}. Rename one of them; or, if they are classes, give --folders classes.`,
    );
  const unread = folders.filter((name) => name !== split.train && name !== split.test);
  const sentence = `Beside the splits, ${path} has folders that are not read: ${unread.join(', ')}. If all folders are classes, give --folders classes.`;
  const tables = files.filter((name) => isTable(name) && !isTableOfCaptions(name));
  const remark = `Beside the splits, ${path} has tables that are not read: ${shortList(tables)}. Classes are folders in those of the splits.`;
  const hasPictures = tables.length > 0 && (await foldersIn({ path, folders: named })).some(holdsPictures);
  return { split, notes: [...(unread.length === 0 ? [] : [sentence]), ...(hasPictures ? [remark] : [])] };
}
