/** Reads tables whose rows are the pixels of one square grey image, with or without its label. */
import { type Column, columnInMemory } from '../common/file-dataset.ts';
import {
  forEachRow,
  mapRows,
  quoted,
  refuseChangedTable,
  refuseTable,
  type Table,
} from './table.ts';
import type { Row } from './table-rows.ts';

export const isLabelName = (name: string): boolean => /^(label|class|target|digit)$/i.test(name);
export const isSquare = (count: number): boolean => count > 1 && Number.isInteger(Math.sqrt(count));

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

/** Reads the images of a table, and their labels. Throws `data-invalid`. */
export async function readPixels(table: Table, isLabelLast: boolean): Promise<Column[]> {
  const { path, names } = table;
  const label = labelColumn(names, isLabelLast) ?? refuseChangedTable(path);
  const side = Math.sqrt(names.length - Number(label >= 0));
  const labels: number[] = [];
  const images: Uint8Array[] = [];
  await forEachRow(table, (row) => {
    const values = bytesOf(table, row);
    if (label >= 0) labels.push(...values.splice(label, 1));
    images.push(Uint8Array.from(values));
  });
  const image = columnInMemory(
    { name: 'image', shape: [side, side], dtype: 'uint8', path },
    path,
    Buffer.concat(images),
  );
  const field = { name: 'label', shape: [], dtype: 'uint8', path } as const;
  return label < 0 ? [image] : [image, columnInMemory(field, path, Uint8Array.from(labels))];
}

function bytesOf(table: Table, { line, cells }: Row): number[] {
  const values = cells
    .slice(0, table.names.length)
    .map((cell) => (cell === '' ? NaN : Number(cell)));
  const wrong = values.findIndex((value) => !Number.isInteger(value) || value < 0 || value > 255);
  if (wrong < 0) return values;
  refuseTable(
    table.path,
    `${table.locationOf(line)}, column ${wrong + 1} holds no whole number from 0 to 255, but ${quoted(cells[wrong]!)}`,
  );
}

/**
 * Returns the function that reads a row as the `count` pixels of an image, with or without a label.
 * Both throw `data-invalid`.
 */
export function pixelsOfRow(
  table: Table,
  count: number,
  further: readonly number[],
  isLabelLast: boolean,
): (row: Row) => Uint8Array {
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
