/** Reads Parquet files, with one row group in memory at a time. */
import type { AsyncBuffer, Compressors, FileMetaData, RowGroup, SchemaTree } from 'hyparquet';
import { z } from 'zod';
import { statFile } from '../common/data-file.ts';
import { refuseData, unreadable } from '../common/refuse-data.ts';

export interface ParquetColumn {
  readonly name: string;
  /**
   * `image` is the struct `{ bytes, path }` in which Hugging Face's data sets hold the file of an
   * image.
   */
  readonly kind: 'number' | 'boolean' | 'text' | 'date' | 'bytes' | 'image' | 'list' | 'struct';
  /**
   * The names that the column's numbers stand for, if Hugging Face's metadata says that it is a
   * `ClassLabel`.
   */
  readonly classes?: readonly string[];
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
   * Reads the rows in order, with all columns or with those named. Integers of 64 bits are numbers,
   * and binary values Uint8Arrays.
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
  const features = featuresOf(metadata);
  const trees = parquet.parquetSchema(metadata).children;
  const columns = trees.map((tree): ParquetColumn => {
    const { name } = tree.element;
    const classes = classLabel.safeParse(features[name]).data?.names;
    return { name, kind: kindOf(tree), ...(classes && { classes }) };
  });

  async function* groups(names: readonly string[]): AsyncGenerator<Iterable<unknown[]>> {
    for (const group of metadata.row_groups) checkSize(path, group, names);
    for (const group of metadata.row_groups) {
      const chunks = new Map(names.map((name): [string, ArrayLike<unknown>[]] => [name, []]));
      await checkPages(file, group, names).catch((cause: unknown) => refuseDamaged(path, cause));
      await parquet
        .parquetRead({
          file,
          // With all groups, each call would go through all of them.
          metadata: { ...metadata, row_groups: [group], num_rows: group.num_rows },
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
      yield rowsOf([...chunks.values()], count, (value, column) => valueOf(value, wanted[column]!));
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
  if (typeof value === 'bigint') return Number(value);
  if (typeof value !== 'object' || value === null) return value ?? null;
  if (value instanceof Date || value instanceof Uint8Array) return value;
  return Array.isArray(value)
    ? value.map(plain)
    : Object.fromEntries(Object.entries(value).map(([name, each]) => [name, plain(each)]));
}

function kindOf({ element, children }: SchemaTree): ParquetColumn['kind'] {
  const types = [element.logical_type?.type, element.converted_type, element.type].join(' ');
  if (types.includes('LIST') || element.repetition_type === 'REPEATED') return 'list';
  if (children.length > 0)
    return children.some((child) => child.element.name === 'bytes') ? 'image' : 'struct';
  if (/STRING|UTF8|UUID/.test(types)) return 'text';
  if (types.includes('JSON')) return 'struct';
  if (/DATE|TIMESTAMP|INT96/.test(types)) return 'date';
  if (types.includes('INTERVAL')) return 'bytes';
  if (types.includes('BOOLEAN')) return 'boolean';
  return /DECIMAL|FLOAT|DOUBLE|INT/.test(types) ? 'number' : 'bytes';
}

const classLabel = z.object({ _type: z.literal('ClassLabel'), names: z.array(z.string()) });
const huggingFace = z.object({ info: z.object({ features: z.record(z.string(), z.unknown()) }) });

/**
 * Returns the notes of Hugging Face's library `datasets` on each column. Other files have no such
 * notes.
 */
function featuresOf({
  key_value_metadata: notes = [],
}: FileMetaData): Readonly<Record<string, unknown>> {
  try {
    return huggingFace.parse(
      JSON.parse(notes.find(({ key }) => key === 'huggingface')?.value ?? ''),
    ).info.features;
  } catch {
    return {};
  }
}

const chunksOf = ({ columns }: RowGroup, names: readonly string[]) =>
  columns.flatMap(({ meta_data: chunk }) =>
    chunk && names.includes(chunk.path_in_schema?.[0] ?? '') ? [chunk] : [],
  );

const size = z.int().min(0);
/** The sizes in a page's header, by their numbers in Thrift: of the page, its values and levels. */
const pageHeader = z.object({
  field_3: size,
  field_5: z.object({ field_1: size }).optional(),
  field_8: z.object({ field_1: size, field_5: size, field_6: size }).optional(),
});

/** Throws for the header of a page that has lost a size, on which hyparquet would loop for ever. */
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
    `${path}: this file cannot be read as Parquet (${(cause as Error).message}). Fetch it again: it may be truncated, or a Git LFS pointer in place of the file.`,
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
