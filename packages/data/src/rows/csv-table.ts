/** Tables in files of text: CSV, and its relatives with other separators. */
import { markedEncodingOf } from '@lockstep/shared';
import { type DataFile, openDataFile, sha256Of } from '../common/data-file.ts';
import { cacheLatest } from '../common/latest.ts';
import { refuseText } from '../common/refuse-text.ts';
import { createLineDecoder } from '../common/text-reader.ts';
import { encodedAs, type TableLayout } from '../specs/rows.ts';
import { notesOnRemarks, quoted, refuseChangedTable, refuseTable, type Table } from './table.ts';
import {
  createRemarkCheck,
  createRowReader,
  filled,
  namesIn,
  type Row,
  type RowBlock,
  someRowsOf,
  type TextBlock,
} from './table-rows.ts';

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

/** The blocks of each text that is in memory, and their layout as JSON: a table is parsed once. */
const parsed = new WeakMap<DecodedText, { readonly key: string; readonly blocks: RowBlock[] }>();

export function csvTable(text: DecodedText, layout: TableLayout): Table {
  const { file, encoding, isFromSpreadsheet, lineCount } = text;
  const { path } = file;
  const { separator = ',', width, hasNames } = layout;
  const locationOf = (line: number): string => `line ${line}`;
  function* blocksFrom(firstLine: number): Generator<TextBlock> {
    const reader = createRowReader(path, { separator, firstLine });
    for (const piece of text.pieces()) yield* reader.read(piece);
    yield* reader.end();
  }
  const [top = []] = blocksFrom(layout.topLine);
  const start = [...top];
  const names = namesIn(start, layout) ?? refuseChangedTable(path);
  const topLength = start[0]!.cells.length;

  function* rows(): Generator<Row> {
    const isInTable = createRowCheck(path, layout, topLength);
    for (const block of blocksFrom(layout.firstLine))
      for (let row = 0; row < block.lines.length; row += 1)
        if (isInTable(block, row)) yield block.rowAt(row);
  }
  function blocks(): RowBlock[] {
    const key = JSON.stringify(layout);
    if (parsed.get(text)?.key !== key) {
      const isInTable = createRowCheck(path, layout, topLength);
      const checked = (block: TextBlock): RowBlock =>
        someRowsOf(block, (row) => isInTable(block, row));
      parsed.set(text, { key, blocks: Array.from(blocksFrom(layout.firstLine), checked) });
    }
    return parsed.get(text)!.blocks;
  }
  return {
    format: { ...encodedAs(encoding), layout },
    names,
    hasNames,
    separator,
    notes: notesOnRemarks(start, width, locationOf),
    isFromSpreadsheet,
    maximumRows: lineCount,
    path,
    stamp: file.stamp,
    computeSha256: () => sha256Of([file]),
    portions: () => [rows()],
    blocks,
    locationOf,
  };
}

/**
 * Makes the function that says whether a row is in the table, or only beside it. `topLength`: the
 * number of cells in its first row.
 */
function createRowCheck(
  path: string,
  { separator = ',', width }: TableLayout,
  topLength: number,
): (block: TextBlock, row: number) => boolean {
  const mayHaveRemarks = createRemarkCheck();
  mayHaveRemarks(topLength);
  return (block, row) => {
    const isPadded = mayHaveRemarks(block.widthOf(row));
    if (block.widthOf(row) === width) return true;
    const { line, cells } = block.rowAt(row);
    if (isPadded) return filled(cells.slice(0, width)) > 0;
    // Separators at the end of a row are no columns.
    const count = Math.max(filled(cells), Math.min(cells.length, width));
    if (count !== width)
      refuseTable(
        path,
        `line ${line} has ${count} columns, but the first row has ${width}: ${quoted(cells.join(separator))}`,
      );
    return true;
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
