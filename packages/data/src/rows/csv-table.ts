/** Tables in files of text: CSV, and its relatives with other separators. */
import { isUtf8Name, markedEncodingOf } from '@lockstep/shared';
import { type DataFile, openDataFile, sha256Of } from '../common/data-file.ts';
import { cacheLatest } from '../common/latest.ts';
import { refuseText } from '../common/refuse-text.ts';
import { createLineDecoder } from '../common/text-reader.ts';
import { encodedAs, type TableLayout } from '../specs/rows.ts';
import { createHeaderCheck, repeatedHeaderVariant } from './repeated-header.ts';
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
const parsed = new WeakMap<
  DecodedText,
  { readonly key: string; readonly blocks: RowBlock[]; readonly variants: readonly string[] }
>();

function* splitText(
  { file, pieces }: DecodedText,
  dialect: Pick<TableLayout, 'separator' | 'firstLine'>,
): Generator<TextBlock> {
  const reader = createRowReader(file.path, dialect);
  for (const piece of pieces()) yield* reader.read(piece);
  yield* reader.end();
}

export function csvTable(text: DecodedText, layout: TableLayout): Table {
  const { file, encoding, isFromSpreadsheet, lineCount } = text;
  const { path } = file;
  const { separator = ',', width, hasNames } = layout;
  const locationOf = (line: number): string => `line ${line}`;
  const blocksFrom = (firstLine: number): Generator<TextBlock> =>
    splitText(text, { separator, firstLine });
  const [top = []] = blocksFrom(layout.topLine);
  const start = [...top];
  const names = namesIn(start, layout) ?? refuseChangedTable(path);
  const [firstBlock = []] = layout.topLine > 1 ? blocksFrom(1) : [];
  const titles = [...firstBlock].filter(({ line }) => line < layout.topLine);
  const isHeader = createHeaderCheck(path, [...titles, ...start], layout);
  const variants: string[] = [];
  const createDataCheck = (): RowCheck =>
    createRowCheck(path, layout, start[0]!.cells.length, (block, row) => {
      const isRepeated = isHeader(block.lines[row]!, (column) => block.cellAt(row, column));
      if (isRepeated) variants[0] = repeatedHeaderVariant;
      return isRepeated;
    });

  function* rows(): Generator<Row> {
    const isInTable = createDataCheck();
    for (const block of blocksFrom(layout.firstLine))
      for (let row = 0; row < block.lines.length; row += 1)
        if (isInTable(block, row)) yield block.rowAt(row);
  }
  function blocks(): RowBlock[] {
    const key = JSON.stringify(layout);
    if (parsed.get(text)?.key !== key) {
      const isInTable = createDataCheck();
      const checked = (block: TextBlock): RowBlock =>
        someRowsOf(block, (row) => isInTable(block, row));
      const all = Array.from(blocksFrom(layout.firstLine), checked);
      parsed.set(text, { key, blocks: all, variants });
    }
    // The rows may have been parsed for another table of this text.
    Object.assign(variants, parsed.get(text)!.variants);
    return parsed.get(text)!.blocks;
  }
  return {
    format: { ...encodedAs(encoding), layout },
    names,
    hasNames,
    separator,
    notes: notesOnRemarks(start, width, locationOf),
    variants,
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

type RowCheck = (block: TextBlock, row: number) => boolean;

/**
 * Makes the function that says whether a row holds data, and is neither a header nor only beside the
 * table. `topLength`: the number of cells in its first row.
 */
function createRowCheck(
  path: string,
  { separator = ',', width }: TableLayout,
  topLength: number,
  isHeader: RowCheck,
): RowCheck {
  const mayHaveRemarks = createRemarkCheck();
  mayHaveRemarks(topLength);
  return (block, row) => {
    if (isHeader(block, row)) return false;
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
  const isFromSpreadsheet = markedEncodingOf(start) !== undefined || !isUtf8Name(encoding);
  return {
    file,
    encoding,
    pieces: pieces as () => Generator<string>,
    lineCount,
    isFromSpreadsheet,
  };
}
