/** Lines of a table for the terminal. Pure. */

/** Pads cells to the width of their column. `toRight`: the indices of the columns of numbers. */
export function alignColumns(
  rows: readonly (readonly string[])[],
  toRight: readonly number[] = [],
): string[] {
  const widths = (rows[0] ?? []).map((_, column) =>
    Math.max(...rows.map((row) => row[column]!.length)),
  );
  const pad = (cell: string, column: number): string =>
    toRight.includes(column) ? cell.padStart(widths[column]!) : cell.padEnd(widths[column]!);
  return rows.map((row) => row.map(pad).join('  ').trimEnd());
}
