/** Guesses whether the rows of a table are images, and which of its columns are no pixels. */
import type { DataKind } from '../common/data-kind.ts';
import type { TableChoices } from '../common/data-request.ts';
import { partIn } from '../common/split-names.ts';
import { firstRowOf, forEachRow, type Table } from '../rows/table.ts';
import type { Row } from '../rows/table-rows.ts';
import type { PackedPixels, PixelColumns, PixelTableSpec } from '../specs/tables.ts';
import { pixelsInCell } from './packed-pixels.ts';
import {
  isByte,
  isColourSquare,
  isLabelName,
  isSquare,
  labelColumn,
  withoutColumns,
} from './pixel-table.ts';

/** Whether the table holds images beside its `further` columns. Throws `data-invalid` without rows. */
export async function holdsPixels(
  table: Table,
  further: readonly number[],
  wanted: DataKind | undefined,
  { hasTarget = false, target }: TableChoices = {},
): Promise<boolean> {
  const narrow = withoutColumns(table, further);
  const row = await firstRowOf(narrow);
  return (
    isPixelTable(narrow, row, wanted, hasTarget) ||
    // A table with --target is one of columns, unless it is one of pixels by position too.
    (target === undefined && wanted !== 'numbers' && hasBytesBesideLabel(narrow, row))
  );
}

/** Whether a large table has bytes, in any notation, under the names of pixels or under no names. */
function hasBytesBesideLabel(table: Table, { cells }: Row): boolean {
  const { names, hasNames } = table;
  const label = inferPixelColumns(table, false)?.label;
  if (label === undefined || names.length <= certainPixels) return false;
  return names.every((name, column) =>
    hasNames
      ? column === label || (isPixelName(name) && isByte(cells[column]!))
      : isByte(cells[column]!),
  );
}

/**
 * Finds the label and the order of the pixels by the names of a table without further columns.
 * Undefined if they make no square.
 */
export function inferPixelColumns(
  { names }: Table,
  isLabelLast: boolean,
): PixelColumns | undefined {
  const byPosition = labelColumn(names, isLabelLast);
  if (byPosition === undefined) return undefined;
  const others = [...names.keys()].filter((column) => !isPixelName(names[column]!));
  const label = byPosition >= 0 && others.length === 1 ? others[0]! : byPosition;
  const order = sortByNumbers(
    [...names.keys()].filter((column) => column !== label),
    names,
  );
  return order === undefined ? { label } : { label, order };
}

/**
 * Sorts columns by the numbers in their names. Undefined if they are in order, or if their names
 * differ in more than numbers.
 */
function sortByNumbers(columns: readonly number[], names: readonly string[]): number[] | undefined {
  if (new Set(columns.map((column) => names[column]!.replaceAll(/\d+/g, '0'))).size > 1)
    return undefined;
  const sortBy = (keys: readonly number[][]): number[] =>
    columns.toSorted(
      (one, other) => keys[one]!.map((number, at) => number - keys[other]![at]!).find(Boolean) ?? 0,
    );
  const numbers = names.map((name) => (name.match(/\d+/g) ?? []).map(Number));
  // Of two numbers, either may be the row: `1x1, 1x2` and `x1y1, x2y1` are both in order.
  const orders = [sortBy(numbers), sortBy(numbers.map((each) => each.toReversed()))];
  return orders.some((order) => order.every((column, at) => column === columns[at]))
    ? undefined
    : orders[0];
}

/**
 * A table with more columns is one of images if each column's name has a digit. In smaller ones,
 * the names must be those of pixels.
 */
const certainPixels = 64;

/**
 * Whether the rows of a table are images: its columns are numbered (`pixel0`, `1x1`), or have no
 * names and hold bytes. `hasTarget`: whether a column may be predicted, which is likelier for a few
 * columns than that they are an image.
 */
function isPixelTable(
  { names, hasNames, format }: Table,
  { cells }: Row,
  wanted: DataKind | undefined,
  hasTarget: boolean,
): boolean {
  const label = labelColumn(names);
  if (label === undefined) return false;
  const isLarge = names.length > certainPixels;
  const areBytes = (): boolean =>
    cells.slice(0, names.length).every((cell) => /^\d+(\.0*)?$/.test(cell) && Number(cell) <= 255);
  if (!hasNames)
    return (
      (isLarge || (wanted !== 'numbers' && !(hasTarget && names.length < certainPixels))) &&
      areBytes()
    );
  // Programs number the columns of any table.
  if (format.layout?.areNumbered && !((isLarge || wanted === 'pictures') && areBytes()))
    return false;
  const pixels = names.filter((_, column) => column !== label);
  if (isLarge && (wanted === 'pictures' || pixels.every((name) => /\d/.test(name)))) return true;
  return pixels.every(isPixelName);
}

const isPixelName = (name: string): boolean => /pixel|^px?[ _-]?\d|^\d+([x._-]\d+)?$/i.test(name);

/** pandas saves its index without a name, and calls that column `Unnamed: 0` when it reads it. */
const isIndexName = (name: string): boolean =>
  /^(|unnamed: \d+|column[ _]?\d+|(image|row)?[ _]?id|index)$/i.test(name);

/**
 * Guesses which columns of a table of pixels are neither pixels nor their label, such as an index.
 * Returns their positions: none for another table, and if it is unclear which is the label.
 */
export function inferFurtherColumns({ names, hasNames, format }: Table): number[] {
  const others = [...names.keys()].filter((column) => !isPixelName(names[column]!));
  const pixels = names.length - others.length;
  if (!hasNames || format.layout?.areNumbered || pixels < certainPixels || !isSquare(pixels))
    return [];
  const label = others.find((column) => isLabelName(names[column]!));
  if (label !== undefined) return others.filter((column) => column !== label);
  const indexes = others.filter((column) => isIndexName(names[column]!));
  return others.length - indexes.length <= 1 ? indexes : [];
}

/**
 * Whether a table of pixels without names has one value in its first column, and several in its
 * last.
 */
export async function endsWithLabel(table: Table): Promise<boolean> {
  if ((table.hasNames && !table.format.layout?.areNumbered) || labelColumn(table.names) !== 0)
    return false;
  const first = new Set<string>();
  const last = new Set<string>();
  for await (const rows of table.portions())
    for (const { cells } of rows) {
      if (first.add(cells[0]!).size > 1) return false;
      last.add(cells[table.names.length - 1]!);
    }
  return last.size > 1;
}

type PixelForm = Pick<PixelTableSpec, 'furtherColumns' | 'pixelColumns' | 'packed'>;

/**
 * Recognises colour pixels in columns, and all pixels in one cell. Beside them, the table may have
 * one label, an index, and with packed pixels a column of splits. `isTest`: whether the table is
 * scored, so that all its rows are read if that column does not name two splits.
 */
export async function inferOtherForm(table: Table, isTest = false): Promise<PixelForm | undefined> {
  const { names, hasNames } = table;
  if (!hasNames) return undefined;
  const { cells } = await firstRowOf(table);
  const columns = [...names.keys()];
  const pixels = columns.filter((column) => isPixelName(names[column]!));
  const packed = cells.findIndex(holdsImage);
  const isColour =
    isColourSquare(pixels.length) &&
    // Programs number the columns of any table, but few have as many as 28 x 28 x 3.
    (pixels.length >= 3 * 28 * 28 || /pixel/i.test(names[pixels[0]!]!)) &&
    pixels.every((column) => isByte(cells[column]!));
  if (!isColour && packed < 0) return undefined;
  const splits = isColour ? undefined : await inferSplitColumn(table);
  const taken = new Set(
    isColour ? pixels : [packed, isTest ? findSplitColumn(table) : splits?.column],
  );
  const indexes = columns.filter((column) => !taken.has(column) && isIndexName(names[column]!));
  const [label, other] = columns.filter((each) => !taken.has(each) && !indexes.includes(each));
  if (other !== undefined) return undefined;
  if (isColour) {
    const at = label === undefined ? -1 : label - indexes.filter((each) => each < label).length;
    const kept = names.filter((_, column) => !indexes.includes(column));
    const order = sortByNumbers(
      [...kept.keys()].filter((column) => column !== at),
      kept,
    );
    return { furtherColumns: indexes, pixelColumns: { label: at, order } };
  }
  const count = pixelsInCell(cells[packed]!).length;
  return {
    furtherColumns: [],
    pixelColumns: { label: label === undefined ? -1 : 0 },
    packed: { pixels: packed, count, label, splits },
  };
}

function holdsImage(cell: string): boolean {
  const pixels = pixelsInCell(cell);
  return pixels.length >= certainPixels && isSquare(pixels.length) && pixels.every(isByte);
}

const findSplitColumn = ({ names }: Table): number =>
  names.findIndex((name) => /^(usage|split|partition|set)$/i.test(name));

/** Of several test splits, as FER2013 has them, the one that comes first is read. */
async function inferSplitColumn(table: Table): Promise<PackedPixels['splits']> {
  const column = findSplitColumn(table);
  if (column < 0) return undefined;
  const cells = new Set<string>();
  await forEachRow(table, (row) => cells.add(row.cells[column]!));
  const [train, test, validation] = ['train', 'test', 'validation'].map((part) =>
    [...cells].find((cell) => partIn(cell) === part),
  );
  const heldOut = test ?? validation;
  return train === undefined || heldOut === undefined
    ? undefined
    : { column, train, test: heldOut };
}
