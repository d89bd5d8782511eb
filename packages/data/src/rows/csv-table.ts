/** Tables in files of text: CSV, and its relatives with other separators. */
import { markedEncodingOf } from '@lockstep/shared';
import { type DataFile, openDataFile, sha256Of } from '../common/data-file.ts';
import { cacheLatest } from '../common/latest.ts';
import { refuseText } from '../common/refuse-text.ts';
import { createLineDecoder } from '../common/text-reader.ts';
import { encodedAs, type TableLayout } from '../specs/rows.ts';
import { quoted, refuseChangedTable, refuseTable, type Table } from './table.ts';
import { createRowReader, filled, namesIn, type Row } from './table-rows.ts';

/** The number of bytes that are decoded at once. */
const pieceBytes = 2 ** 18;

const latestText = cacheLatest<DecodedText>();

/** Loads a file into memory. Undefined if it is too large for that. Throws `data-invalid`. */
export async function loadCsv(
  path: string,
  encoding: string | undefined,
): Promise<DecodedText | undefined> {
  const file = await openDataFile(path);
  // A file that is in memory can still be read.
  file.close();
  return file.isResident
    ? latestText([file.stamp, encoding], () => textOf(file, encoding))
    : undefined;
}

export function csvTable(text: DecodedText, layout: TableLayout): Table {
  const { file, encoding, isFromSpreadsheet, lineCount } = text;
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
    format: { ...encodedAs(encoding), layout },
    names: namesIn(rowsFrom(layout.topLine), layout) ?? refuseChangedTable(path),
    hasNames,
    separator,
    notes: [],
    isFromSpreadsheet,
    maximumRows: lineCount,
    path,
    stamp: file.stamp,
    computeSha256: () => sha256Of([file]),
    portions: () => [rows()],
    locationOf: (line) => `line ${line}`,
  };
}

interface DecodedText extends Pick<Table, 'isFromSpreadsheet'> {
  readonly file: DataFile;
  readonly encoding: string | undefined;
  readonly lineCount: number;
  /**
   * Decodes the file piece by piece: a large table as one text would take several times its size.
   * Each line ends with \n.
   */
  readonly pieces: () => Iterable<string>;
}

/** Decodes a file once, to count its lines. Throws `data-invalid` if it is not in this encoding. */
async function textOf(file: DataFile, encoding: string | undefined): Promise<DecodedText> {
  function* bytes(): Generator<Uint8Array> {
    for (let position = 0; position < file.size; position += pieceBytes) {
      const piece = new Uint8Array(Math.min(pieceBytes, file.size - position));
      file.read(position, piece);
      yield piece;
    }
  }
  function* pieces(): Generator<string | undefined> {
    const decode = createLineDecoder(encoding);
    for (const piece of bytes()) yield decode(piece);
    yield decode();
  }
  let lineCount = 0;
  for (const piece of pieces()) {
    if (piece === undefined) return refuseText(file.path, encoding, bytes);
    for (let at = piece.indexOf('\n'); at >= 0; at = piece.indexOf('\n', at + 1)) lineCount += 1;
  }
  const [start = new Uint8Array(0)] = bytes();
  const isFromSpreadsheet =
    markedEncodingOf(start) !== undefined || !/^utf.?8$/i.test(encoding ?? 'utf-8');
  return {
    file,
    encoding,
    pieces: pieces as () => Generator<string>,
    lineCount,
    isFromSpreadsheet,
  };
}
