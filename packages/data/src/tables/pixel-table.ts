/** Reads tables whose rows are the pixels of one square image, with or without its label. */
import { type Column, columnInMemory } from '../common/file-dataset.ts';
import {
  type Example,
  forEachRow,
  mapRows,
  quoted,
  refuseChangedTable,
  refuseTable,
  type Table,
} from '../rows/table.ts';
import { missingNumber, missingWord } from '../rows/table-numbers.ts';
import type { Row } from '../rows/table-rows.ts';
import type { PixelTableSpec } from '../specs/tables.ts';

export const isLabelName = (name: string): boolean => /^(label|class|target|digit)$/i.test(name);
export const isSquare = (count: number): boolean => count > 1 && Number.isInteger(Math.sqrt(count));
/** Whether so many pixels make a square in three colours. Fewer are likelier features. */
export const isColourSquare = (count: number): boolean => count >= 3 * 8 * 8 && isSquare(count / 3);
export const isByte = (cell: string): boolean =>
  cell !== '' && (Number(cell) & 255) === Number(cell);

export function withoutColumns(table: Table, columns: readonly number[]): Table {
  if (columns.length === 0) return table;
  const kept = (cells: readonly string[]): string[] =>
    cells.filter((_, column) => !columns.includes(column));
  const narrow = mapRows(table, (row) => ({ ...row, cells: kept(row.cells) }));
  return { ...narrow, names: kept(table.names) };
}

/**
 * The index of the column with the labels of images; -1 if all columns are pixels; undefined if
 * they make no square.
 */
export function labelColumn(names: readonly string[], isLabelLast = false): number | undefined {
  const named = names.findIndex(isLabelName);
  if (named < 0 && isSquare(names.length)) return -1;
  return isSquare(names.length - 1)
    ? named < 0 && isLabelLast
      ? names.length - 1
      : Math.max(0, named)
    : undefined;
}

type Reading = Pick<PixelTableSpec, 'furtherColumns' | 'isLabelLast' | 'pixelColumns'>;

/**
 * What labels may be: `bytes`, which are the numbers of classes; the names of a training split's
 * classes; or `any`, where labels are names unless all are bytes.
 */
export type AllowedLabels = 'bytes' | readonly string[] | 'any';

/** The positions of the label and the pixels in the whole table. Undefined unless they fit it. */
export function locateColumns(
  { names }: Table,
  { furtherColumns, isLabelLast, pixelColumns }: Reading,
): { readonly label: number | undefined; readonly pixels: readonly number[] } | undefined {
  const kept = [...names.keys()].filter((column) => !furtherColumns.includes(column));
  const at =
    pixelColumns?.label ??
    labelColumn(
      kept.map((column) => names[column]!),
      isLabelLast,
    );
  if (at === undefined) return undefined;
  const others = kept.filter((column) => column !== kept[at]);
  const pixels = pixelColumns?.order?.map((each) => kept[each]!) ?? others;
  return (isSquare(pixels.length) || isColourSquare(pixels.length)) &&
    pixels.length === others.length
    ? { label: kept[at], pixels }
    : undefined;
}

/** Reads the images of a table, and their labels. Throws `data-invalid`. */
export async function readPixels(
  table: Table,
  reading: Reading,
  allowed: AllowedLabels,
): Promise<Column[]> {
  const { path } = table;
  const { label, pixels } = locateColumns(table, reading) ?? refuseChangedTable(path);
  const side = Math.sqrt(pixels.length);
  // The order of the colours in a row is inferred as for arrays.
  const shape = Number.isInteger(side) ? [side, side] : [pixels.length];
  const labels: Example[] = [];
  // A cell is a slice that keeps its whole piece of the file in memory, so equal ones share one.
  const cells = new Map<string, string>();
  const images: Uint8Array[] = [];
  await forEachRow(table, (row) => {
    images.push(readBytes(table, row, pixels));
    if (label === undefined) return;
    const cell = row.cells[label]!;
    if (!cells.has(cell)) cells.set(cell, cell);
    labels.push({ line: row.line, cell: cells.get(cell)! });
  });
  const image = columnInMemory(
    { name: 'image', shape, dtype: 'uint8', path },
    path,
    Buffer.concat(images),
  );
  return label === undefined ? [image] : [image, readLabels(table, label, labels, allowed)];
}

function readLabels(
  table: Table,
  column: number,
  labels: readonly Example[],
  allowed: AllowedLabels,
): Column {
  const { path } = table;
  const field = { name: 'label', shape: [], path };
  const notByte = labels.find(({ cell }) => !isByte(cell));
  if (notByte === undefined && typeof allowed === 'string')
    return columnInMemory(
      { ...field, dtype: 'uint8' },
      path,
      Uint8Array.from(labels, ({ cell }) => Number(cell)),
    );
  if (allowed === 'bytes') refuseCell(table, column, notByte!, byteText);
  const areWords = (allowed === 'any' ? labels.map(({ cell }) => cell) : allowed).some(
    (cell) => Number.isNaN(Number(cell)) && !missingNumber.test(cell),
  );
  const own = labels.map(
    (label) =>
      parseClass(label.cell, areWords) ??
      refuseCell(table, column, label, 'whole number or name of a class'),
  );
  const compare = areWords
    ? undefined
    : (one: string, other: string): number => Number(one) - Number(other);
  const names = allowed === 'any' ? [...new Set(own)].toSorted(compare) : allowed;
  const numbers = new Map(names.map((name, number) => [name, number]));
  const values = Int32Array.from(
    own,
    (name, row) =>
      numbers.get(name) ?? refuseCell(table, column, labels[row]!, 'class of the training split'),
  );
  return columnInMemory({ ...field, dtype: 'int32', names }, path, values);
}

/** The name of a class, which is the same for 300 and 300.0. Undefined for fractions and gaps. */
function parseClass(cell: string, areWords: boolean): string | undefined {
  if (missingWord.test(cell)) return undefined;
  if (areWords) return cell;
  return Number.isSafeInteger(Number(cell)) ? String(Number(cell)) : undefined;
}

const byteText = 'whole number from 0 to 255';

function readBytes(table: Table, { line, cells }: Row, columns: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(columns.length);
  columns.forEach((column, at) => {
    const cell = cells[column]!;
    const value = Number(cell);
    bytes[at] = value;
    if (cell === '' || bytes[at] !== value) refuseCell(table, column, { line, cell }, byteText);
  });
  return bytes;
}

function refuseCell(
  table: Table,
  column: number,
  { line, cell }: Example,
  expected: string,
): never {
  refuseTable(
    table.path,
    `${table.locationOf(line)}, column ${column + 1} holds ${quoted(cell)}, which is not a ${expected}`,
  );
}

/**
 * Returns the function that reads a row as the `count` pixels of an image, with or without a label.
 * Both throw `data-invalid`.
 */
export function pixelsOfRow(
  table: Table,
  count: number,
  reading: Reading,
): (row: Row) => Uint8Array {
  const pixels = locateColumns(table, reading)?.pixels;
  if (pixels?.length !== count)
    refuseTable(
      table.path,
      `the model needs images of ${count} pixels, but the table has ${table.names.length} columns. Give --data a folder of images`,
    );
  return (row) => readBytes(table, row, pixels);
}
