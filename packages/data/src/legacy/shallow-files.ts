/**
 * How 0.6.2 and earlier versions found the data in a folder, for the runs that they began. Not to
 * be improved.
 */
import { basename } from 'node:path';
import { isGzipText, isNpz, isTable, isText } from '../common/file-kinds.ts';
import type { Folder } from '../common/folder.ts';
import { readsCaptions } from '../images/caption-field.ts';
import { findInFolder, findTexts, isArrays } from '../loading/infer-format.ts';
import type { Search } from '../loading/infer-search.ts';
import { nameSplits } from '../loading/infer-splits.ts';
import { listData } from '../loading/list-data.ts';
import type { GuessedFiles } from '../loading/reader.ts';
import { type FormerRun, keeps } from './former-rules.ts';
import { formerImages } from './shallow-images.ts';

/**
 * They passed over Parquet, Excel, archives and compressed texts, took any README for text, and
 * looked for images two folders deep at most.
 */
export async function findShallowly(unfiltered: Search, run: FormerRun): Promise<GuessedFiles> {
  const { path, wanted, folders = 'auto', listings } = unfiltered;
  const needsEnding = wanted === 'text' && keeps(run, 'needsEndingOfText');
  const isVisible = (file: string): boolean =>
    !/\.(parquet|xlsx)$/i.test(file) &&
    !isGzipText(file) &&
    (!needsEnding || isText(file) || isArrays(basename(file)));
  const search = { ...unfiltered, isVisible };
  const isOther = ({ files }: Folder): boolean =>
    files.some(
      (name) =>
        (isArrays(name) && !isNpz(name)) ||
        (wanted === 'numbers' && isTable(name) && isVisible(name)),
    );
  if ((await findTexts(search)) === undefined) {
    const reading = { root: path, readsCaptions: readsCaptions(search), run };
    const images = await formerImages(await listings.folder(path), folders, reading, isOther);
    if (images !== undefined) return { files: { kind: 'listed', ...images } };
  }
  const selection = { unpacksParquet: false, archives: [] };
  return nameSplits(
    async (split) => (await findTexts({ ...search, split })) ?? findInFolder({ ...search, split }),
    selection,
    await listData(path, selection, listings),
  );
}
