/**
 * A Parquet file with images or media as an archive: a file for each cell of these, and the other
 * columns in metadata.jsonl.
 */
import { formatOf } from '../images/images.ts';
import { media } from '../media/kinds.ts';
import { classOf, openParquet, type ParquetColumn } from '../rows/parquet.ts';
import type { Target } from './target.ts';

/** The bytes of a binary cell, or of Hugging Face's `{ bytes, path }`. */
function bytesIn(cell: unknown): Uint8Array | undefined {
  const bytes =
    cell instanceof Uint8Array ? cell : (cell as { bytes?: unknown } | null | undefined)?.bytes;
  return bytes instanceof Uint8Array ? bytes : undefined;
}

const isBinary = ({ kind }: ParquetColumn): boolean => kind === 'image' || kind === 'bytes';

/** A column whose cells are files. `kind`: `image`, or that of a medium. */
interface SampleColumn {
  readonly name: string;
  readonly kind: string;
  /** The ending of its first file. */
  readonly ending: string;
}

function formatIn(bytes: Uint8Array = new Uint8Array()): Omit<SampleColumn, 'name'> | undefined {
  const image = formatOf(bytes);
  if (image !== undefined) return { kind: 'image', ending: image.ending };
  const start = Buffer.from(bytes.subarray(0, 64)).toString('latin1');
  for (const { kind, signatures = {} } of media)
    for (const [ending, signature] of Object.entries(signatures))
      if (signature.test(start)) return { kind, ending };
  return undefined;
}

/** The columns that hold files of samples, those to learn first. The first row group decides. */
export async function sampleColumns(path: string): Promise<SampleColumn[]> {
  const file = await openParquet(path);
  const names = file.columns.filter(isBinary).map(({ name }) => name);
  if (names.length === 0) return [];
  for await (const group of file.groups(names)) {
    const rows = [...group];
    const found = names.flatMap((name, column) => {
      const formats = rows.flatMap((row) => formatIn(bytesIn(row[column])) ?? []);
      // Any bytes may begin like an MP3 frame by chance.
      const format =
        formats.find(({ kind }) => kind === 'image') ??
        (2 * formats.length > rows.length ? formats[0] : undefined);
      return format === undefined ? [] : [{ name, ...format }];
    });
    const isMain = ({ name }: SampleColumn): number =>
      Number(/^(image|img|jpg|png|picture|photo|audio|video|midi)$/i.test(name));
    if (rows.length > 0) return found.toSorted((one, other) => isMain(other) - isMain(one));
  }
  return [];
}

/** The name of a hidden file that marks an unpacked Parquet file as one with images. */
export const imagesMark = '.images';

export async function unpackParquet(path: string, target: Target): Promise<void> {
  const file = await openParquet(path);
  const columns = await sampleColumns(path);
  const others = file.columns.filter((column) => !isBinary(column));
  const write = (name: string, bytes: Uint8Array): void => {
    target.reserve(bytes.length);
    target.begin(name);
    target.write(bytes);
  };
  const image = columns.find(({ kind }) => kind === 'image');
  if (image !== undefined) write(imagesMark, new Uint8Array());
  const names: string[] = [];
  for await (const row of file.rows(columns.map(({ name }) => name))) {
    const key = String(names.length + 1).padStart(String(file.rowCount).length, '0');
    for (const column of columns) {
      const isFirst = column === columns.find(({ kind }) => kind === column.kind);
      const bytes = bytesIn(row[column.name]);
      if (bytes === undefined && !isFirst) continue;
      // As in WebDataset, further files of one kind have the sample's key and a name of their own.
      const further = isFirst ? '' : `.${column.name.replaceAll(/\W/g, '_')}`;
      const name = `${key}${further}.${formatIn(bytes)?.ending ?? column.ending}`;
      // An empty cell becomes an empty file, which is unusable like any other.
      write(name, bytes ?? new Uint8Array());
      if (column === (image ?? columns[0])) names.push(name);
    }
  }
  if (others.length === 0) return;
  target.begin('metadata.jsonl');
  let index = 0;
  for await (const row of file.rows(others.map(({ name }) => name))) {
    const cells = others.map((column) => [
      column.name,
      column.classes === undefined ? row[column.name] : classOf(path, column, row[column.name]),
    ]);
    const line = Buffer.from(
      `${JSON.stringify({ ...Object.fromEntries(cells), file_name: names[index++] }, withoutBytes)}\n`,
    );
    target.reserve(line.length);
    target.write(line);
  }
}

const withoutBytes = (_key: string, value: unknown): unknown =>
  value instanceof Uint8Array ? undefined : typeof value === 'bigint' ? String(value) : value;
