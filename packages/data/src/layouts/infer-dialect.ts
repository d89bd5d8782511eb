/** Guesses how a text or a workbook beside samples becomes rows: as a list, or as a table. */
import { extname } from 'node:path';
import { isImage } from '../common/file-kinds.ts';
import type { ListedFile } from '../common/file-list.ts';
import { startOfText } from '../common/text-reader.ts';
import { inferRecordFormat } from '../rows/infer-format.ts';
import type { Dialect } from '../specs/layouts.ts';
import { encodedAs } from '../specs/rows.ts';
import { rowOfLine } from './annotation-rows.ts';

/**
 * A list without a row of names is recognised by its first cell: that names a sample, or has one of
 * the `endings`, or an image's. Throws `data-invalid`.
 */
export async function inferDialect(
  { name, path }: ListedFile,
  isSample: (cell: string) => boolean,
  endings: ReadonlySet<string>,
  encoding?: string,
): Promise<Dialect> {
  if (/\.xlsx$/i.test(name)) return inferRecordFormat(path, encoding);
  const [first = '', second = '', third = ''] = (await startOfText(path, encoding))
    .trimStart()
    .split('\n', 3);
  const namesSample = (line: string): boolean => {
    const cell = rowOfLine(line, [], endings).file_name;
    if (endings.has(extname(cell).toLowerCase())) return true;
    // A small number may count the rows.
    return isImage(cell.replace(/#\d+$/, '')) || (/\D|\d{5}/.test(cell) && isSample(cell));
  };
  // CelebA's lists begin with the number of their rows, and the names of their columns.
  if (/^\d+\s*$/.test(first) && !namesSample(second) && namesSample(third))
    return { ...encodedAs(encoding), list: { names: second.trim().split(/\s+/) } };
  return namesSample(first)
    ? { ...encodedAs(encoding), list: {} }
    : inferRecordFormat(path, encoding);
}
