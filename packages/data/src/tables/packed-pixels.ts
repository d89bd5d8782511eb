/** Reads tables that have all pixels of an image in one cell, as FER2013 does. */
import type { Split } from '../common/dataset.ts';
import type { Decision } from '../common/understanding.ts';
import { mapRows, quoted, refuseTable, type Table } from '../rows/table.ts';
import type { Row } from '../rows/table-rows.ts';
import type { PackedPixels } from '../specs/tables.ts';

export const pixelsInCell = (cell: string): string[] => cell.trim().split(/\s+/);

/** The table with its label first, and a column for each pixel. With `split`, only its rows. */
export function unpackPixels(table: Table, packed: PackedPixels | undefined, split?: Split): Table {
  if (packed === undefined) return table;
  const { count, label, splits } = packed;
  const isLeftOut = ({ cells }: Row): boolean =>
    splits !== undefined && split !== undefined && cells[splits.column] !== splits[split];
  const unpacked = mapRows(table, (row) =>
    isLeftOut(row) ? undefined : unpackRow(table, packed, row),
  );
  const names = Array.from({ length: count }, (_, index) => `pixel${index}`);
  return { ...unpacked, names: label === undefined ? names : ['label', ...names] };
}

/** Throws `data-invalid`. */
export function unpackRow(table: Table, packed: PackedPixels | undefined, row: Row): Row {
  if (packed === undefined) return row;
  const { line, cells } = row;
  const pixels = pixelsInCell(cells[packed.pixels]!);
  if (pixels.length !== packed.count)
    refuseTable(
      table.path,
      `${table.locationOf(line)} has ${pixels.length} pixels, and the first row ${packed.count}`,
    );
  return { line, cells: packed.label === undefined ? pixels : [cells[packed.label]!, ...pixels] };
}

export function decisionOnPackedPixels({ names }: Table, packed: PackedPixels): Decision {
  const { pixels, count, label, splits } = packed;
  const sentences = [
    `Each cell of the column ${quoted(names[pixels]!)} holds an image of ${count} pixels${label === undefined ? '' : `, whose label is ${quoted(names[label]!)}`}.`,
    splits &&
      `Rows with ${quoted(splits.train)} in ${quoted(names[splits.column]!)} are the training split, those with ${quoted(splits.test)} the test split, and any others are left out.`,
  ];
  return { topic: 'packed pixels', summary: sentences.join(' ').trim() };
}
