/**
 * How 0.6.2 and earlier versions found the data in a folder, for the runs that they began. Not to
 * be improved.
 */
import { basename } from 'node:path';
import type { Folder } from '../common/folder.ts';
import { isGzipText, isTable, isText } from '../common/file-kinds.ts';
import { keeps } from '../common/former-rules.ts';
import { formerPictures } from '../layouts/former.ts';
import { findInFolder, findTexts, isArrays } from './detect-format.ts';
import type { DataSearch, UnderstoodData } from './detect-files.ts';

/**
 * They passed over Parquet, Excel, archives and compressed texts, took any README for text, and
 * looked for images two folders deep at most.
 */
export async function findFormerly(given: DataSearch): Promise<UnderstoodData> {
  const needsEnding = given.wanted === 'text' && keeps(given.understood, 'needsEndingOfText');
  const isRead = (path: string): boolean =>
    !needsEnding || isText(path) || isArrays(basename(path));
  const search = {
    ...given,
    isVisible: (path: string) =>
      !/\.(parquet|xlsx)$/i.test(path) && !isGzipText(path) && isRead(path),
  };
  const texts = await findTexts(search);
  if (texts !== undefined) return { format: 'text', texts };
  const isOther = ({ files }: Folder): boolean =>
    files.some(
      (name) =>
        (isArrays(name) && !/\.npz$/i.test(name)) ||
        (search.wanted === 'numbers' && isTable(name) && search.isVisible(name)),
    );
  const pictures = await formerPictures(
    await search.listings.folder(search.path),
    search.folders ?? 'auto',
    search,
    isOther,
  );
  return pictures === undefined ? findInFolder(search) : { format: 'pictures', ...pictures };
}
