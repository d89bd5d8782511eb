/** Tables in files of text: CSV, and its relatives with other separators. */
import { isAscii } from 'node:buffer';
import { encodingOf } from '@lockstep/shared';
import { type DataFile, openDataFile, sha256Of } from '../common/data-file.ts';
import { createLineEnds } from '../common/text-reader.ts';
import type { DataDecisions } from '../common/understanding.ts';
import { startOfTable } from './records.ts';
import { quoted, refuseTable, type Table } from './table.ts';
import { markIn } from './table-numbers.ts';
import {
  createRowReader,
  filled,
  layoutBy,
  layoutOf,
  layoutToStore,
  type Row,
  type StoredLayout,
} from './table-rows.ts';

/** The number of bytes that are decoded at once. */
const pieceBytes = 2 ** 18;
/** The most characters from which the layout of a table is guessed. */
const layoutCharacters = 2 ** 24;

export async function readCsvTable(
  path: string,
  understood?: DataDecisions,
  stored?: StoredLayout,
): Promise<Table> {
  const file = await openDataFile(path);
  // A file that is in memory can still be read.
  file.close();
  if (!file.isResident)
    refuseTable(
      path,
      `it is larger than 256 MiB. Save it as Parquet, in Python: ${await readingInPandas(path)}.to_parquet("table.parquet")`,
    );
  const { pieces, ...encoding } = textOf(file);
  let start = '';
  for (const piece of pieces()) {
    start += piece;
    if (start.length > layoutCharacters) break;
  }
  const layout =
    (stored && layoutBy(stored, path, start)) ??
    layoutOf(path, start, understood) ??
    refuseTable(path, 'it has no rows');
  const width = layout.names.length;
  function* rows(): Generator<Row> {
    const reader = createRowReader(path, layout);
    for (const piece of pieces())
      for (const row of reader.read(piece)) {
        // Separators at the end of a row are no columns.
        const count = Math.max(filled(row.cells), Math.min(row.cells.length, width));
        if (count !== width)
          refuseTable(
            path,
            `line ${row.line} has ${count} columns, and the first row ${width}: ${quoted(row.cells.join(layout.separator))}`,
          );
        yield row;
      }
    reader.end();
  }
  return {
    ...layout,
    layout: layoutToStore(layout),
    ...encoding,
    path,
    stamp: file.stamp,
    computeSha256: () => sha256Of([file]),
    portions: () => [rows()],
    placeOf: (line) => `line ${line}`,
  };
}

/** The call with which pandas reads a table as it is read here. */
async function readingInPandas(path: string): Promise<string> {
  const { layout, rows = [] } = (await startOfTable(path)) ?? {};
  const { separator = ',', hasNames = true } = layout ?? {};
  const hasCommas =
    separator !== ',' && rows.some(({ cells }) => cells.some((cell) => markIn(cell) === ','));
  const options = [
    separator === ','
      ? ''
      : `, sep=${JSON.stringify(separator === ' ' ? String.raw`\s+` : separator)}`,
    hasCommas ? ', decimal=","' : '',
    hasNames ? '' : ', header=None',
  ];
  // Read in pieces, a column of numbers with a few words would get two types, which Parquet
  // refuses.
  return `pandas.read_csv(${JSON.stringify(path)}${options.join('')}, low_memory=False)`;
}

interface DecodedText extends Pick<Table, 'notes' | 'isFromSpreadsheet'> {
  /**
   * Decodes the file piece by piece: a large table as one text would take several times its size.
   * Each line ends with \n.
   */
  readonly pieces: () => Iterable<string>;
}

/**
 * Finds the encoding of a table's file. Files that are not UTF-8 are read in the usual code page of
 * Windows.
 */
function textOf(file: DataFile): DecodedText {
  const decodedAs = (encoding: string, fatal: boolean) =>
    function* (): Generator<string> {
      const decoder = new TextDecoder(encoding, { fatal });
      const withUnixLines = createLineEnds();
      /** Whether the file is ASCII so far, which needs no decoder. */
      let isPlain = encoding === 'utf-8';
      for (let position = 0; position < file.size; position += pieceBytes) {
        const bytes = new Uint8Array(Math.min(pieceBytes, file.size - position));
        file.read(position, bytes);
        isPlain &&= isAscii(bytes);
        // Some versions of Node read Windows-1252 as Latin-1, unless more is to come.
        yield withUnixLines(
          isPlain
            ? Buffer.from(bytes.buffer).toString('latin1')
            : decoder.decode(bytes, { stream: true }),
          false,
        );
      }
      yield withUnixLines(decoder.decode(), true);
    };
  const first = new Uint8Array(Math.min(2, file.size));
  file.read(0, first);
  const pieces = decodedAs(encodingOf(first), true);
  try {
    for (const _ of pieces());
    const hasByteOrderMark = ['efbb', 'fffe', 'feff'].includes(Buffer.from(first).toString('hex'));
    return { pieces, notes: [], isFromSpreadsheet: hasByteOrderMark };
  } catch {
    const note = `${file.path} is not UTF-8: its words are read as Windows-1252, for Western Europe. If they are wrong, save it as UTF-8.`;
    return { pieces: decodedAs('windows-1252', false), notes: [note], isFromSpreadsheet: true };
  }
}
