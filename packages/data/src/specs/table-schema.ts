/**
 * How a table is read: the type and the role of each column. A run stores this, and its test split
 * and new rows are read by it. Exports carry it, and synthetic rows are written by it.
 */
import { z } from 'zod';

/** Each is a thousandth of the one before. */
export const timeUnits = ['s', 'ms', 'us', 'ns'] as const;
export type TimeUnit = (typeof timeUnits)[number];

export const columnSchema = z.object({
  /** The column's name, as the table has it. */
  name: z.string(),
  /** `text` is whatever no model of tables can read: sentences, names, nothing at all. */
  type: z.enum(['number', 'category', 'date', 'text']),
  role: z.enum(['input', 'target', 'ignored']),
  /** Why the column has this role, as the end of a sentence that begins with its name. */
  why: z.string().optional(),
  /**
   * The kind of that reason, where code asks for it: `--columns` leaves it out, it is the target
   * as the last column, or it is a key, in which synthetic rows get their own numbers.
   */
  reason: z.enum(['option', 'last', 'key']).optional(),
  /** Absent for a decimal point. */
  decimal: z.literal(',').optional(),
  /** Whether each number is read by its own mark, and `decimal` only holds for those like 1.234. */
  hasBothMarks: z.literal(true).optional(),
  /** The unit behind or before the numbers, which is left out: `kg`, `$`. */
  unit: z.string().optional(),
  /** The unit in which Parquet has counted a duration. Those of other files are converted to it. */
  timeUnit: z.enum(timeUnits).optional(),
  /** Whether the model has learned Parquet's times in UTC, and not by the clock of their zone. */
  isUtc: z.literal(true).optional(),
  /** Whether the categories are all numbers: they are sorted by size, and NA is missing. */
  isNumeric: z.literal(true).optional(),
  /** Whether the dates are numbers, as Excel stores them: 45000 is 15 March 2023. */
  isSerial: z.literal(true).optional(),
  /** Absent if no date of the column depends on it. */
  dateOrder: z.enum(['dmy', 'mdy']).optional(),
  /** Whether dates with points have the month first too. Otherwise that order is in doubt for them. */
  isMonthFirstWithPoints: z.literal(true).optional(),
  /** Whether each date has the day first if it is written with points, and else the month. */
  isOrderByMark: z.literal(true).optional(),
  /** How synthetic rows write a day, such as `DD.MM.YYYY`. Absent for ISO 8601. */
  dayPattern: z.string().optional(),
});

export const tableSchema = z.object({
  /** The sheet of a workbook. */
  sheet: z.string().optional(),
  columns: z.array(columnSchema),
  /**
   * The most categories of an input. Rarer ones count as missing. Absent without a target: the
   * recipe then gets all.
   */
  maximumCategories: z.int().min(1).optional(),
  /**
   * The character between the cells of synthetic rows. Without one they have commas, decimal
   * points and ISO 8601, whatever their columns say.
   */
  separator: z.string().optional(),
});

export type ColumnSchema = z.infer<typeof columnSchema>;
export type TableSchema = z.infer<typeof tableSchema>;
