/**
 * Prepares a workbook for `read-excel-file`: checks that it fits into memory, and rewrites what that
 * library would misread. It gets these parts and no others.
 */
import { buffer } from 'node:stream/consumers';
import { crc32 } from 'node:zlib';
import { quoted, refuseTable } from './table.ts';

/**
 * The most bytes that a workbook may unpack to: about three million cells. It is read whole, into
 * several times as much memory.
 */
const maximumBytes = 128 * 2 ** 20;

/** The most cells between A1 and the last values of all sheets. Empty ones take memory too. */
const maximumCells = 2 ** 25;
/** A row takes as much memory as this many cells, also if it is empty. */
const cellsPerRow = 8;

/** Returns an archive without compression, and whether a date in it was rewritten. */
export async function prepareWorkbook(
  path: string,
): Promise<{ readonly archive: Buffer; readonly hasOtherDates: boolean }> {
  // Imported here, since few data sets need them.
  const [{ openPromise }, { zipSync }] = await Promise.all([import('yauzl'), import('fflate')]);
  const zip = await openPromise(path, { lazyEntries: true });
  const parts: Record<string, Uint8Array> = {};
  let bytes = 0;
  let cells = 0;
  let hasOtherDates = false;
  for await (const entry of zip.eachEntry()) {
    if (!/\.xml(\.rels)?$/.test(entry.fileName)) continue;
    bytes += entry.uncompressedSize;
    if (bytes > maximumBytes)
      refuseTable(
        path,
        'it unpacks to more than 128 MiB. Save the sheet as CSV, and give --data that file',
      );
    const content = await buffer(await zip.openReadStreamPromise(entry));
    if (crc32(content) !== entry.crc32)
      refuseTable(path, `its part ${quoted(entry.fileName)} is damaged. Fetch or save it again`);
    // As Latin-1, every byte stays as it is.
    const stored = content.toString('latin1').replaceAll(emptyRow, '');
    const xml = withPlainDates(stored);
    hasOtherDates ||= xml !== stored;
    if (xml.includes('sheetData')) cells += cellsSpanned(path, xml, maximumCells - cells);
    parts[entry.fileName] = Buffer.from(xml, 'latin1');
  }
  const { buffer: memory, byteOffset, length } = zipSync(parts, { level: 0 });
  return { archive: Buffer.from(memory, byteOffset, length), hasOtherDates };
}

/** Matches a row that has only a format, as LibreOffice writes it at the very end of a sheet. */
const emptyRow = /<(?:\w+:)?row r="\d+"[^<>]*\/>/g;

/**
 * The library knows `date1904="1"`, as Excel writes it, but not LibreOffice's `"true"`. It reads
 * dates in ISO 8601 in the machine's time zone, and no times of day, so these become text.
 */
const withPlainDates = (xml: string): string =>
  xml
    .replace(/(<(?:\w+:)?workbookPr\s[^<>]*?date1904\s*=\s*)(["'])true\2/, '$1"1"')
    .replaceAll(/(<(?:\w+:)?c\s[^<>]*?\bt=)(["'])d\2/g, '$1"str"');

/** The number of cells that the library makes for a sheet. Throws `data-invalid` above `limit`. */
function cellsSpanned(path: string, xml: string, limit: number): number {
  let lastRow = 0;
  let rows = 0;
  let columns = 0;
  for (const [, name, tag] of xml.matchAll(/<(?:[^\s<>:]+:)?(row|c)(\s[^<]*)/g))
    for (const [, , place] of tag!.matchAll(/[\s:"']r\s*=\s*(["'])(.*?)\1/gs)) {
      const [, letters, row] =
        /^([A-Z]{0,3})(\d+)$/.exec(place!) ??
        refuseTable(path, `${quoted(place!)} is no place in a sheet. Save the workbook again`);
      lastRow = Math.max(lastRow, Number(row));
      if (name === 'c' && !/^[^>]*\/>\s*$/.test(tag!)) {
        rows = lastRow;
        columns = Math.max(columns, columnNumberOf(letters!));
      }
      if (rows * columns + lastRow * cellsPerRow > limit)
        refuseTable(
          path,
          `with ${name === 'c' ? 'the value in' : 'row'} ${place}, its sheets span more than 33 million cells. Delete what lies far from the tables, or save the sheet as CSV`,
        );
    }
  return rows * columns + lastRow * cellsPerRow;
}

const columnNumberOf = (letters: string): number =>
  letters.split('').reduce((column, letter) => column * 26 + letter.charCodeAt(0) - 64, 0);
