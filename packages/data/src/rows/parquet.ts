/** Reads Parquet files, with one row group in memory at a time. */
import { crc32 } from 'node:zlib';
import type { AsyncBuffer, Compressors, RowGroup, SchemaElement, SchemaTree } from 'hyparquet';
import { z } from 'zod';
import { statFile } from '../common/data-file.ts';
import { refuseData, shortList, unreadable } from '../common/refuse-data.ts';
import type { TimeUnit } from '../specs/table-schema.ts';
import { type ColumnNotes, readNotes } from './parquet-notes.ts';

export interface ParquetColumn extends ColumnNotes {
  readonly name: string;
  /**
   * `image` is the struct `{ bytes, path }` in which Hugging Face's data sets hold the file of an
   * image. `time` is a time of day, as a count of its `timeUnit`. `null` has no values.
   */
  readonly kind:
    | 'number'
    | 'boolean'
    | 'text'
    | 'date'
    | 'time'
    | 'null'
    | 'bytes'
    | 'image'
    | 'list'
    | 'struct';
}

export interface ParquetFile {
  readonly rowCount: number;
  readonly columns: readonly ParquetColumn[];
  /**
   * Reads each row group as its rows, each with the values of the columns `names`. The rows of a
   * group are made while they are read.
   */
  groups(names: readonly string[]): AsyncGenerator<Iterable<unknown[]>>;
  /**
   * Reads the rows in order, with all columns or with those named. Numbers that float64 would round
   * are strings of their digits, and binary values Uint8Arrays.
   */
  rows(names?: readonly string[]): AsyncGenerator<Record<string, unknown>>;
}

/** Converts a value as it is stored, given the schema of its column. */
export type ParquetValue = (value: unknown, column: SchemaTree) => unknown;

/** The most bytes that the wanted columns of a row group may take when they are decompressed. */
const maximumGroupBytes = 2 ** 30;

/**
 * Opens a Parquet file by reading its footer. Nothing has to be closed. Throws `data-invalid`, also
 * while rows are read.
 *
 * @example
 * for await (const { text } of (await openParquet('train.parquet')).rows(['text']))
 *   console.log(text);
 */
export async function openParquet(
  path: string,
  valueOf: ParquetValue = plain,
): Promise<ParquetFile> {
  await statFile(path);
  // Imported here, since few data sets need them.
  const [parquet, { compressors }] = await Promise.all([
    import('hyparquet'),
    import('hyparquet-compressors'),
  ]);
  const file = await parquet.asyncBufferFromFile(path);
  const metadata = await parquet
    .parquetMetadataAsync(file)
    .catch((cause: unknown) => refuseDamaged(path, cause));
  const notesOn = await readNotes(metadata).catch((cause: unknown) => refuseDamaged(path, cause));
  const trees = parquet.parquetSchema(metadata).children;
  const columns = trees.map((tree) => columnOf(tree, notesOn(tree.element.name)));
  const { schema, exactly } = keepDecimals(metadata.schema, trees);

  async function* groups(names: readonly string[]): AsyncGenerator<Iterable<unknown[]>> {
    for (const group of metadata.row_groups) checkSize(path, group, names);
    for (const group of metadata.row_groups) {
      const chunks = new Map(names.map((name): [string, ArrayLike<unknown>[]] => [name, []]));
      await checkPages(file, group, names).catch((cause: unknown) => refuseDamaged(path, cause));
      await parquet
        .parquetRead({
          file,
          // With all groups, each call would go through all of them.
          metadata: { ...metadata, schema, row_groups: [group], num_rows: group.num_rows },
          columns: [...names],
          compressors: withEmptyPages(compressors),
          utf8: false,
          onChunk: ({ columnName, columnData }) => chunks.get(columnName)!.push(columnData),
        })
        .catch((cause: unknown) => refuseDamaged(path, cause));
      const count = Number(group.num_rows);
      checkRowCounts(path, chunks, count);
      const wanted = [...chunks.keys()].map((name) =>
        trees.find(({ element }) => element.name === name)!,
      );
      yield rowsOf([...chunks.values()], count, (value, column) =>
        valueOf(exactly(value, wanted[column]!), wanted[column]!),
      );
    }
  }

  return {
    rowCount: metadata.row_groups.reduce((sum, group) => sum + Number(group.num_rows), 0),
    columns,
    groups,
    async *rows(names = columns.map(({ name }) => name)) {
      for await (const group of groups(names))
        for (const values of group)
          yield Object.fromEntries(names.map((name, column) => [name, values[column]]));
    },
  };
}

/** A column without values has a page without bytes, on which the decoder of LZ4 fails. */
function withEmptyPages(compressors: Compressors): Compressors {
  return Object.fromEntries(
    Object.entries(compressors).map(([codec, decompress]) => [
      codec,
      (bytes: Uint8Array, length: number) =>
        length === 0 ? new Uint8Array() : decompress(bytes, length),
    ]),
  );
}

/** Turns columns, each in chunks, into rows. */
function* rowsOf(
  columns: readonly (readonly ArrayLike<unknown>[])[],
  count: number,
  convert: (value: unknown, column: number) => unknown,
): Generator<unknown[]> {
  const cursors = columns.map((chunks) => ({ chunks, chunk: 0, index: 0 }));
  for (let row = 0; row < count; row += 1)
    yield cursors.map((cursor, column) => {
      while (cursor.index === cursor.chunks[cursor.chunk]!.length)
        [cursor.chunk, cursor.index] = [cursor.chunk + 1, 0];
      return convert(cursor.chunks[cursor.chunk]![cursor.index++], column);
    });
}

/**
 * Makes a value one that JSON could hold, but for dates and bytes: without bigint and undefined.
 */
function plain(value: unknown): unknown {
  if (typeof value === 'bigint')
    return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  if (typeof value !== 'object' || value === null) return value ?? null;
  if (value instanceof Date || value instanceof Uint8Array) return value;
  return Array.isArray(value)
    ? value.map(plain)
    : Object.fromEntries(Object.entries(value).map(([name, each]) => [name, plain(each)]));
}

function columnOf(tree: SchemaTree, notes: ColumnNotes): ParquetColumn {
  const { element } = tree;
  const kind = kindOf(tree);
  return {
    ...notes,
    name: element.name,
    kind,
    ...(kind === 'time' && { timeUnit: unitOf(element) }),
  };
}

function kindOf({ element, children }: SchemaTree): ParquetColumn['kind'] {
  const types = [element.logical_type?.type, element.converted_type, element.type].join(' ');
  if (types.includes('LIST') || element.repetition_type === 'REPEATED') return 'list';
  if (children.length > 0)
    return children.some((child) => child.element.name === 'bytes') ? 'image' : 'struct';
  if (/STRING|UTF8|UUID/.test(types)) return 'text';
  if (types.includes('JSON')) return 'struct';
  if (/DATE|TIMESTAMP|INT96/.test(types)) return 'date';
  if (types.includes('TIME')) return 'time';
  if (types.includes('NULL')) return 'null';
  if (types.includes('INTERVAL')) return 'bytes';
  if (types.includes('BOOLEAN')) return 'boolean';
  return /DECIMAL|FLOAT|DOUBLE|INT/.test(types) ? 'number' : 'bytes';
}

function unitOf({ logical_type: type, converted_type: older }: SchemaElement): TimeUnit {
  const unit = type?.type === 'TIME' ? type.unit : older;
  return unit === 'NANOS' ? 'ns' : unit?.endsWith('MICROS') ? 'us' : 'ms';
}

/** The digits of Arrow's largest decimals. */
const mostDigits = 76;

/** float64 holds 15 digits. */
const isLongDecimal = ({
  converted_type: type,
  precision = 0,
  scale = 0,
  repetition_type,
}: SchemaElement): boolean =>
  type === 'DECIMAL' &&
  precision > 15 &&
  scale >= 0 &&
  scale <= mostDigits &&
  repetition_type !== 'REPEATED';

/**
 * hyparquet would round long decimals. With this `schema`, which lacks their type, it gives them as
 * they are stored, and `exactly` reads them.
 */
function keepDecimals(
  stored: readonly SchemaElement[],
  trees: readonly SchemaTree[],
): { readonly schema: SchemaElement[]; readonly exactly: ParquetValue } {
  const decimals = new Set(trees.map(({ element }) => element).filter(isLongDecimal));
  return {
    schema: stored.map((element) =>
      decimals.has(element) ? { ...element, converted_type: undefined as never } : element,
    ),
    exactly: (value, { element }) => (decimals.has(element) ? decimalOf(value, element) : value),
  };
}

/** A decimal as a number, or as the string of its digits if that would round it. */
function decimalOf(stored: unknown, { scale = 0 }: SchemaElement): number | string | null {
  if (stored === null || stored === undefined) return null;
  const count =
    stored instanceof Uint8Array
      ? BigInt.asIntN(8 * stored.length, BigInt(`0x0${Buffer.from(stored).toString('hex')}`))
      : BigInt(stored as bigint | number);
  const text = shiftedDigits(count, scale);
  return String(Number(text)) === text ? Number(text) : text;
}

/** Writes `count` divided by 10 to the power of `places`, exactly. */
export function shiftedDigits(count: bigint, places: number): string {
  if (places <= 0) return String(count * 10n ** BigInt(-places));
  const digits = String(count < 0n ? -count : count).padStart(places + 1, '0');
  const fraction = `.${digits.slice(-places)}`.replace(/\.?0*$/, '');
  return `${count < 0n ? '-' : ''}${digits.slice(0, -places)}${fraction}`;
}

/**
 * The name of a label's class. Undefined for a row without one, to which Hugging Face gives -1.
 * Throws `data-invalid` for any other label.
 */
export function classOf(
  path: string,
  { name, classes = [] }: ParquetColumn,
  label: unknown,
): string | undefined {
  if (label === null || label === -1) return undefined;
  return (
    (typeof label === 'number' ? classes[label] : undefined) ??
    refuseData(
      `${path}: the column '${name}' has the label ${JSON.stringify(label)}, but its ClassLabel names only the classes 0 to ${classes.length - 1}: ${shortList(classes)}. Correct the labels or the names, and give -1 to rows without a class.`,
    )
  );
}

const chunksOf = ({ columns }: RowGroup, names: readonly string[]) =>
  columns.flatMap(({ meta_data: chunk }) =>
    chunk && names.includes(chunk.path_in_schema?.[0] ?? '') ? [chunk] : [],
  );

const size = z.int().min(0);
/** A page's header, by the numbers in Thrift: its size, its CRC-32, the sizes of its values and levels. */
const pageHeader = z.object({
  field_3: size,
  field_4: z.int().optional(),
  field_5: z.object({ field_1: size }).optional(),
  field_8: z.object({ field_1: size, field_5: size, field_6: size }).optional(),
});

/**
 * Throws for a page with a wrong checksum, which hyparquet does not read, and for one that has lost a
 * size, on which it would loop for ever.
 */
async function checkPages(
  file: AsyncBuffer,
  group: RowGroup,
  names: readonly string[],
): Promise<void> {
  const { deserializeTCompactProtocol } = await import('hyparquet/src/thrift.js');
  for (const chunk of chunksOf(group, names)) {
    const start = Number(chunk.dictionary_page_offset || chunk.data_page_offset);
    const bytes = await file.slice(start, start + Number(chunk.total_compressed_size));
    const reader = { view: new DataView(bytes), offset: 0 };
    for (let left = Number(chunk.num_values); left > 0 && reader.offset < bytes.byteLength - 1;) {
      const header = pageHeader.safeParse(deserializeTCompactProtocol(reader)).data;
      if (header === undefined) throw new Error('a page has lost its size');
      const page = new Uint8Array(bytes).subarray(reader.offset, reader.offset + header.field_3);
      if (header.field_4 !== undefined && crc32(page) !== header.field_4 >>> 0)
        throw new Error(`a page of the column '${chunk.path_in_schema[0]}' has a wrong checksum`);
      reader.offset += header.field_3;
      left -= (header.field_5 ?? header.field_8)?.field_1 ?? 0;
    }
  }
}

function checkSize(path: string, group: RowGroup, names: readonly string[]): void {
  const bytes = chunksOf(group, names).reduce(
    (sum, chunk) => sum + Number(chunk.total_uncompressed_size),
    0,
  );
  const smaller = Math.ceil((Number(group.num_rows) * maximumGroupBytes) / 8 / bytes);
  if (bytes > maximumGroupBytes)
    refuseData(
      `${path}: a row group takes ${(bytes / 2 ** 30).toFixed(2)} GiB, and at most 1 GiB is read at once. Save the file with smaller groups, in Python: import pyarrow.parquet as pq; pq.write_table(pq.read_table(${JSON.stringify(path)}), "smaller.parquet", row_group_size=${smaller})`,
    );
}

function refuseDamaged(path: string, cause: unknown): never {
  if ((cause as NodeJS.ErrnoException).syscall !== undefined) unreadable(path, cause);
  refuseData(
    `${path}: this file cannot be read as Parquet (${(cause as Error).message}). Fetch it again: it may be damaged, truncated, or a Git LFS pointer in place of the file.`,
    cause,
  );
}

function checkRowCounts(
  path: string,
  chunks: ReadonlyMap<string, readonly ArrayLike<unknown>[]>,
  count: number,
): void {
  for (const [name, ofColumn] of chunks)
    if (ofColumn.reduce((sum, { length }) => sum + length, 0) !== count)
      refuseDamaged(
        path,
        new Error(`the column '${name}' does not have the ${count} rows of its row group`),
      );
}
