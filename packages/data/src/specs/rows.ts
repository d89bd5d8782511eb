/** How a file of CSV, Excel, JSON or Parquet becomes rows or records. */
import { z } from 'zod';

/** Where the names and the rows of a table are. The names themselves are read from the file. */
export const tableLayout = z.object({
  /** The character between cells. A sheet has none. */
  separator: z.string().optional(),
  width: z.int().min(1),
  /** The line of the first row that has all columns: the names, if the table has them. */
  topLine: z.int().min(1),
  /** The line of the first row of data, below titles and names. */
  firstLine: z.int().min(1),
  hasNames: z.boolean(),
  /** Whether most of the names are numbers: years, or counted from 0 or 1 on. */
  areNumbered: z.boolean(),
  /** Whether units stand below the names: `cm`, `kg`. */
  hasUnits: z.boolean(),
  /**
   * Whether the first row is data although it has different words, as names do: the rows below
   * repeat them.
   */
  beginsLikeNames: z.boolean(),
});

/** How a file becomes rows of cells, or records. JSON and Parquet have no layout. */
export const tableFormat = z.object({
  /** The encoding of a file of text without a byte-order mark. Absent for UTF-8. */
  encoding: z.string().optional(),
  /** The sheet of a workbook. */
  sheet: z.string().optional(),
  layout: tableLayout.optional(),
});

export type TableLayout = z.infer<typeof tableLayout>;
export type TableFormat = z.infer<typeof tableFormat>;

/** The part of a format that names this encoding. */
export const encodedAs = (encoding: string | undefined): Pick<TableFormat, 'encoding'> =>
  encoding === undefined ? {} : { encoding };
