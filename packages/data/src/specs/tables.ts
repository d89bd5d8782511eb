/** How a table is read, as plain JSON. `infer-table.ts` makes it, and `openTable` follows it. */
import { z } from 'zod';
import { pixelReadingSchema } from './pixels.ts';
import { tableFormat } from './rows.ts';
import { columnSchema, tableSchema } from './table-schema.ts';

/** The test split may be replaced during a run, so its part of a spec names its files. */
const testFormat = tableFormat.extend({ sha256: z.string() });

/** The positions of the columns that are neither pixels nor their label. */
const furtherColumns = z.array(z.int().min(0));

/** Where the label and the pixels are, as positions in the table without its further columns. */
const pixelColumns = z.object({
  /** -1 in a table without labels. */
  label: z.int().min(-1),
  /** The column of each pixel, row by row. Absent if they are in that order. */
  order: z.array(z.int().min(0)).optional(),
});

/** The positions of the columns in a table that has all pixels of an image in one cell. */
const packedPixels = z.object({
  pixels: z.int().min(0),
  /** The number of pixels in a cell. */
  count: z.int().min(1),
  label: z.int().min(0).optional(),
  /** The column that tells each row's split, and the cells that mark the two splits in it. */
  splits: z.object({ column: z.int().min(0), train: z.string(), test: z.string() }).optional(),
});

const pixelTableSpec = tableFormat.extend({
  kind: z.literal('pixel-table'),
  furtherColumns,
  /** Whether the label is the last column, unless one is called so. Otherwise it is the first. */
  isLabelLast: z.boolean(),
  /** Absent if the model takes pixels by position, also those of tests and predictions. */
  pixelColumns: pixelColumns.optional(),
  /** With this, the other fields describe the table whose cells have been unpacked into columns. */
  packed: packedPixels.optional(),
  test: testFormat
    .extend({
      furtherColumns,
      pixelColumns: pixelColumns.optional(),
      packed: packedPixels.optional(),
    })
    .optional(),
});

/** The date that orders the rows of a time series. */
const timeOrder = z.object({
  /** Its position, and how its cells are read, also if the model does not get them. */
  column: z.int().min(0),
  reading: columnSchema,
  /** The positions of the columns that tell several series apart. */
  seriesColumns: z.array(z.int().min(0)),
});

const columnTableSpec = tableFormat.extend({
  kind: z.literal('table'),
  schema: tableSchema,
  /** The last row, if it holds the sums of the others. */
  totals: z.object({ line: z.int(), isLeftOut: z.boolean() }).optional(),
  /** The position of the column whose equal values make a group, which is held out whole. */
  groupColumn: z.int().min(0).optional(),
  /** With this, the latest rows are held out. */
  timeOrder: timeOrder.optional(),
  /**
   * What the data's SHA-256 covers beside the files, since the same files can give other samples:
   * the whole schema, or that numbers lose their units.
   */
  alsoHashed: z.enum(['schema', 'units']).optional(),
  /** Doubts about the schema, which the log shows. They change no sample. */
  doubts: z.object({
    /** A column that looks more like the target than the chosen one. */
    rivalTarget: z.string().optional(),
    /** The columns of numbers that lose leading zeros. */
    leadingZeros: z.array(z.string()),
    isMostLeftOut: z.boolean(),
    /** A column whose dates may have the day or the month first. A new run is refused. */
    ambiguousDates: z.string().optional(),
  }),
  test: testFormat
    .extend({
      /** For each column of the schema: its position in the test split or -1, its mark there, and the order of its dates if that is another. */
      columns: z.array(
        columnSchema.pick({ decimal: true, dateOrder: true }).extend({ index: z.int() }),
      ),
      /** Of a stored run whose order of dates was guessed: the doubts, which the log shows. */
      doubts: z.array(z.string()).optional(),
      totalsLine: z.int().optional(),
    })
    .optional(),
});

export const tableSpecSchema = z.discriminatedUnion('kind', [columnTableSpec, pixelTableSpec]);

export type TimeOrder = z.infer<typeof timeOrder>;
export type PixelColumns = z.infer<typeof pixelColumns>;
export type PackedPixels = z.infer<typeof packedPixels>;
export type PixelTableSpec = z.infer<typeof pixelTableSpec>;
export type ColumnTableSpec = z.infer<typeof columnTableSpec> & {
  /**
   * For planning a private run: by how many cells the vote on each column's type was won. These
   * counts have no noise, so they are not stored.
   */
  readonly margins?: readonly (number | undefined)[] | undefined;
};
export type TableSpec = ColumnTableSpec | PixelTableSpec;

/** What commands know of a run's table without its files. A `TableSpec` is one. */
export const knownTableSchema = tableFormat.extend({
  schema: tableSchema.optional(),
  isLabelLast: z.boolean().optional(),
  pixelColumns: pixelColumns.optional(),
  /** How the run has converted the rows of a table of pixels. */
  pixels: pixelReadingSchema.optional(),
});
export type KnownTable = Readonly<z.infer<typeof knownTableSchema>>;

/** The files of a table: one for each split, or shards of Parquet. */
export interface TableFiles {
  readonly train: readonly string[];
  readonly test?: readonly string[] | undefined;
  /** Whether `test` is read even if `train` has a column of splits. */
  readonly replacesTest?: boolean | undefined;
  /** The example of answers that a contest has beside its test split. */
  readonly exampleAnswers?: string | undefined;
}
