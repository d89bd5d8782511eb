/** Reads tables whose rows are the pixels of one square grey image, with or without its label. */
import type { DataKind } from '../common/data-kind.ts';
import { type Column, columnInMemory } from '../common/file-dataset.ts';
import { shortList } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { forEachRow, quoted, refuseTable, type Table } from './table.ts';
import type { Header, Row } from './table-rows.ts';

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
export function isPixelTable(
  { names, hasNames, areNumbered }: Header,
  { cells }: Row,
  wanted: DataKind | undefined,
  hasTarget = false,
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
  if (areNumbered && !((isLarge || wanted === 'pictures') && areBytes())) return false;
  const pixels = names.filter((_, column) => column !== label);
  if (isLarge && (wanted === 'pictures' || pixels.every((name) => /\d/.test(name)))) return true;
  return pixels.every(isPixelName);
}

const isPixelName = (name: string): boolean => /pixel|^px?[ _-]?\d|^\d+([x._-]\d+)?$/i.test(name);
const isLabelName = (name: string): boolean => /^(label|class|target|digit)$/i.test(name);
const isSquare = (count: number): boolean => count > 1 && Number.isInteger(Math.sqrt(count));
/** pandas saves its index without a name, and calls that column `Unnamed: 0` when it reads it. */
const isIndexName = (name: string): boolean =>
  /^(|unnamed: \d+|column[ _]?\d+|(image|row)?[ _]?id|index)$/i.test(name);

/**
 * Guesses which columns of a table of pixels are neither pixels nor their label, such as an index.
 * Returns their positions: none for another table, and if it is unclear which is the label.
 */
export function guessFurtherColumns({ names, hasNames, areNumbered }: Header): number[] {
  const others = [...names.keys()].filter((column) => !isPixelName(names[column]!));
  const pixels = names.length - others.length;
  if (!hasNames || areNumbered || pixels < certainPixels || !isSquare(pixels)) return [];
  const label = others.find((column) => isLabelName(names[column]!));
  if (label !== undefined) return others.filter((column) => column !== label);
  const indexes = others.filter((column) => isIndexName(names[column]!));
  return others.length - indexes.length <= 1 ? indexes : [];
}

export const furtherColumnsTopic = 'further columns';

export function decisionOnFurtherColumns({ names }: Header, columns: readonly number[]): Decision {
  const shown = columns.map((column) => `${column + 1} (${quoted(names[column]!)})`);
  const subject = columns.length === 1 ? 'column' : 'columns';
  return {
    topic: furtherColumnsTopic,
    summary: `Left out, as neither pixels nor their label: ${subject} ${shortList(shown)}.`,
    value: columns,
  };
}

export function withoutColumns(table: Table, columns: readonly number[]): Table {
  if (columns.length === 0) return table;
  const kept = (cells: readonly string[]): string[] =>
    cells.filter((_, column) => !columns.includes(column));
  function* narrowed(rows: Iterable<Row>): Generator<Row> {
    for (const row of rows) yield { ...row, cells: kept(row.cells) };
  }
  return {
    ...table,
    names: kept(table.names),
    async *portions() {
      for await (const rows of table.portions()) yield narrowed(rows);
    },
  };
}

/**
 * The index of the column with the labels of images; -1 if all columns are pixels; undefined if
 * they make no square.
 */
function labelColumn(names: readonly string[], isLabelLast = false): number | undefined {
  const named = names.findIndex(isLabelName);
  if (named < 0 && isSquare(names.length)) return -1;
  return isSquare(names.length - 1)
    ? named < 0 && isLabelLast
      ? names.length - 1
      : Math.max(0, named)
    : undefined;
}

/**
 * The decision that the label of a table of pixels is its last column, as in scikit-learn's digits.
 * Otherwise it is the first.
 */
export const lastLabel: Decision = {
  topic: 'pixel label',
  summary:
    'The label is the last column, since the first is the same in every row. A first row of names, with one called label, chooses another.',
  value: 'last',
};

export const hasLastLabel = (decisions: readonly Decision[] = []): boolean =>
  decisions.some(({ topic }) => topic === lastLabel.topic);

/**
 * Whether a table of pixels without names has one value in its first column, and several in its
 * last.
 */
export async function endsWithLabel(table: Table): Promise<boolean> {
  if ((table.hasNames && !table.areNumbered) || labelColumn(table.names) !== 0) return false;
  const first = new Set<string>();
  const last = new Set<string>();
  for await (const rows of table.portions())
    for (const { cells } of rows) {
      if (first.add(cells[0]!).size > 1) return false;
      last.add(cells[table.names.length - 1]!);
    }
  return last.size > 1;
}

/**
 * Reads the images of a table for which `isPixelTable` holds, and their labels. Throws
 * `data-invalid`.
 */
export async function readPixels(table: Table, isLabelLast: boolean): Promise<Column[]> {
  const { path, names } = table;
  const label = labelColumn(names, isLabelLast)!;
  const labels: number[] = [];
  const images: Uint8Array[] = [];
  await forEachRow(table, (row) => {
    const values = bytesOf(table, row);
    if (label >= 0) labels.push(...values.splice(label, 1));
    images.push(Uint8Array.from(values));
  });
  const side = Math.sqrt(images[0]!.length);
  const image = columnInMemory(
    { name: 'image', shape: [side, side], dtype: 'uint8', path },
    path,
    Buffer.concat(images),
  );
  return label < 0
    ? [image]
    : [
        image,
        columnInMemory(
          { name: 'label', shape: [], dtype: 'uint8', path },
          path,
          Uint8Array.from(labels),
        ),
      ];
}

function bytesOf(table: Table, { line, cells }: Row): number[] {
  const values = cells
    .slice(0, table.names.length)
    .map((cell) => (cell === '' ? NaN : Number(cell)));
  const wrong = values.findIndex((value) => !Number.isInteger(value) || value < 0 || value > 255);
  if (wrong < 0) return values;
  refuseTable(
    table.path,
    `${table.placeOf(line)}, column ${wrong + 1} holds no whole number from 0 to 255, but ${quoted(cells[wrong]!)}`,
  );
}

/**
 * Returns the function that reads a row as the `count` pixels of an image, with or without a label.
 * Both throw `data-invalid`.
 */
export function pixelsOfRow(
  table: Table,
  count: number,
  isLabelLast: boolean,
): (row: Row) => Uint8Array {
  const further = guessFurtherColumns(table);
  const narrow = withoutColumns(table, further);
  const { path, names } = narrow;
  const label = labelColumn(names, isLabelLast);
  if (label === undefined || names.length - Number(label >= 0) !== count)
    refuseTable(
      path,
      `the model answers for images of ${count} pixels, and it has ${table.names.length} columns. Give --data a folder of images`,
    );
  return (row) => {
    const cells = row.cells.filter((_, column) => !further.includes(column));
    const values = bytesOf(narrow, { ...row, cells });
    return Uint8Array.from(values.filter((_, column) => column !== label));
  };
}
