/**
 * Recognises tables of numbers whose file names do not tell it: `banknotes.txt`, `airfoil.dat`,
 * `pendigits.tra`.
 */
import { hasRecords } from '../common/file-kinds.ts';
import { bytesOf, type ListedFile } from '../common/file-list.ts';
import { isTextual, startOfText } from '../common/text-reader.ts';
import { startOfTable } from './infer-format.ts';
import { isNumeric } from './infer-layout.ts';
import { filled } from './table-rows.ts';

/** Whether a file is a table of mostly numbers, by its first rows. */
export async function isTableInText(path: string, encoding: string | undefined): Promise<boolean> {
  if (hasRecords(path) || /\.(md|gz)$/i.test(path) || !isTextual(await startOfText(path, encoding)))
    return false;
  const table = await startOfTable(path, encoding);
  if (table === undefined) return false;
  const { names, layout } = table;
  const { separator } = layout;
  const rows = table.rows.map(({ cells }) => cells);
  const isRegular =
    names.length > 1 &&
    2 *
      rows.filter((cells) => cells.length >= names.length && filled(cells) <= names.length).length >
      rows.length;
  // Lines of text have spaces too: `1 + 2 = 3`.
  const share = separator === ' ' ? 0.75 : 0.5;
  return (
    isRegular &&
    rows.length > 1 &&
    rows.flat().filter(isNumeric).length >= share * rows.length * names.length
  );
}

/** A folder with more files is a collection of texts. */
const mostFiles = 64;

/** The files of a folder that are such tables, if they outweigh its texts. */
export async function tablesAmong(
  files: readonly ListedFile[],
  encoding: string | undefined,
): Promise<ListedFile[]> {
  if (files.length > mostFiles) return [];
  const tables: ListedFile[] = [];
  const texts: ListedFile[] = [];
  // Pipes and broken links have no size.
  for (const file of files.filter(({ size }) => size > 0)) {
    if (await isTableInText(file.path, encoding)) tables.push(file);
    else if (isTextual(await startOfText(file.path, encoding))) texts.push(file);
  }
  return bytesOf(tables) > bytesOf(texts) ? tables : [];
}
