/**
 * A Parquet file with images as an archive: a file for each image, and the other columns in
 * metadata.jsonl.
 */
import { refuseData } from '../common/refuse-data.ts';
import { formatOf } from '../images/pictures.ts';
import { openParquet, type ParquetColumn } from '../tables/parquet.ts';
import type { Target } from './target.ts';

/** The bytes of a binary cell, or of Hugging Face's `{ bytes, path }`. */
function bytesIn(cell: unknown): Uint8Array | undefined {
  const bytes =
    cell instanceof Uint8Array ? cell : (cell as { bytes?: unknown } | null | undefined)?.bytes;
  return bytes instanceof Uint8Array ? bytes : undefined;
}

const isBinary = ({ kind }: ParquetColumn): boolean => kind === 'picture' || kind === 'bytes';

/**
 * The columns that hold images, the one to learn first. Sound is stored in the same way, so the
 * first row group decides.
 */
export async function pictureColumns(path: string): Promise<string[]> {
  const file = await openParquet(path);
  const names = file.columns.filter(isBinary).map(({ name }) => name);
  if (names.length === 0) return [];
  for await (const group of file.groups(names)) {
    const rows = [...group];
    const found = names.filter((_, column) =>
      rows.some((row) => formatOf(bytesIn(row[column]) ?? new Uint8Array()) !== undefined),
    );
    const isMain = (name: string): number =>
      Number(/^(image|img|jpg|png|picture|photo)$/i.test(name));
    if (rows.length > 0) return found.toSorted((one, other) => isMain(other) - isMain(one));
  }
  return [];
}

export async function unpackParquet(path: string, target: Target): Promise<void> {
  const [file, pictures] = [await openParquet(path), await pictureColumns(path)];
  const others = file.columns.filter((column) => !isBinary(column));
  const write = (name: string, bytes: Uint8Array): void => {
    target.reserve(bytes.length);
    target.begin(name);
    target.write(bytes);
  };
  const names: string[] = [];
  for await (const row of file.rows(pictures)) {
    const key = String(names.length + 1).padStart(String(file.rowCount).length, '0');
    const [name] = pictures.map((column, index) => {
      const bytes = bytesIn(row[column]);
      if (bytes === undefined && index === 0)
        refuseData(
          `${path}: row ${names.length + 1} has no image in the column '${column}'. Remove such rows, or save the file with the images in it.`,
        );
      if (bytes === undefined) return undefined;
      // As in WebDataset, further images of a sample have its key and a name of their own.
      const own = `${key}${index === 0 ? '' : `.${column.replaceAll(/\W/g, '_')}`}.${formatOf(bytes)?.ending ?? 'png'}`;
      write(own, bytes);
      return own;
    });
    names.push(name!);
  }
  if (others.length === 0) return;
  target.begin('metadata.jsonl');
  let index = 0;
  for await (const row of file.rows(others.map(({ name }) => name))) {
    const cells = others.map(({ name, classes }) => [
      name,
      classes === undefined ? row[name] : classes[row[name] as number],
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
