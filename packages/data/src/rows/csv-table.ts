/** Tables in files of text: CSV, and its relatives with other separators. */
import { isAscii } from 'node:buffer';
import { encodingOf } from '@lockstep/shared';
import { type DataFile, openDataFile, sha256Of } from '../common/data-file.ts';
import { cacheLatest } from '../common/latest.ts';
import { createLineEnds } from '../common/text-reader.ts';
import type { TableLayout } from '../specs/rows.ts';
import { quoted, refuseChangedTable, refuseTable, type Table } from './table.ts';
import { createRowReader, filled, namesIn, type Row } from './table-rows.ts';

/** The number of bytes that are decoded at once. */
const pieceBytes = 2 ** 18;

const latestText = cacheLatest<DecodedText>();

/** Loads a file into memory. Undefined if it is too large for that. Throws `data-invalid`. */
export async function loadCsv(path: string): Promise<DecodedText | undefined> {
  const file = await openDataFile(path);
  // A file that is in memory can still be read.
  file.close();
  return file.isResident ? latestText(file.stamp, async () => textOf(file)) : undefined;
}

export function csvTable(text: DecodedText, layout: TableLayout): Table {
  const { file, notes, isFromSpreadsheet, lineCount } = text;
  const { path } = file;
  const { separator = ',', width, hasNames } = layout;
  function* rowsFrom(firstLine: number): Generator<Row> {
    const reader = createRowReader(path, { separator, firstLine });
    for (const piece of text.pieces()) yield* reader.read(piece);
    reader.end();
  }
  function* rows(): Generator<Row> {
    for (const row of rowsFrom(layout.firstLine)) {
      // Separators at the end of a row are no columns.
      const count = Math.max(filled(row.cells), Math.min(row.cells.length, width));
      if (count !== width)
        refuseTable(
          path,
          `line ${row.line} has ${count} columns, but the first row has ${width}: ${quoted(row.cells.join(separator))}`,
        );
      yield row;
    }
  }
  return {
    format: { layout },
    names: namesIn(rowsFrom(layout.topLine), layout) ?? refuseChangedTable(path),
    hasNames,
    separator,
    notes,
    isFromSpreadsheet,
    maximumRows: lineCount,
    path,
    stamp: file.stamp,
    computeSha256: () => sha256Of([file]),
    portions: () => [rows()],
    locationOf: (line) => `line ${line}`,
  };
}

interface DecodedText extends Pick<Table, 'notes' | 'isFromSpreadsheet'> {
  readonly file: DataFile;
  readonly lineCount: number;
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
  const decode = (encoding: string, fatal: boolean) => {
    const pieces = decodedAs(encoding, fatal);
    let lineCount = 0;
    for (const piece of pieces())
      for (let at = piece.indexOf('\n'); at >= 0; at = piece.indexOf('\n', at + 1)) lineCount += 1;
    return { file, pieces, lineCount };
  };
  try {
    const hasByteOrderMark = ['efbb', 'fffe', 'feff'].includes(Buffer.from(first).toString('hex'));
    return { ...decode(encodingOf(first), true), notes: [], isFromSpreadsheet: hasByteOrderMark };
  } catch {
    const note = `${file.path} is not UTF-8: its words are read as Windows-1252, for Western Europe. If they are wrong, save it as UTF-8.`;
    return { ...decode('windows-1252', false), notes: [note], isFromSpreadsheet: true };
  }
}
