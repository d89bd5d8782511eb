/** Data sets whose fields are arrays in files, with rows of equal length. */
import { elementCount } from '@lockstep/shared';
import { type DataFile, openDataFile, readRows, residentFile, sha256Of } from './data-file.ts';
import { type Dataset, type Field, fieldBytes } from './dataset.ts';
import { numbersIn } from './reading.ts';
import { refuseData } from './refuse-data.ts';

/**
 * The size of an element in the file, and a function that reads it, if the file has another type of
 * numbers than the field.
 */
export interface StoredAs {
  readonly bytes: number;
  readonly get: (view: DataView, offset: number) => number;
}

export interface Column {
  readonly field: Field;
  readonly file: DataFile;
  /** Position in the file at which the field's first sample begins, in bytes. */
  readonly offset: number;
  /** How elements are converted to the field's type. Undefined if they are stored in this type. */
  readonly storedAs?: StoredAs | undefined;
}

/** A field whose elements are in memory. `path`: the file that they were read from. */
export function columnInMemory(
  field: Field,
  path: string,
  { buffer, byteOffset, byteLength }: ArrayBufferView,
): Column {
  return {
    field,
    file: residentFile(path, new Uint8Array(buffer, byteOffset, byteLength)),
    offset: 0,
  };
}

interface FileDataset extends Pick<Dataset, 'source' | 'count'> {
  /** The files of the data set, in the order in which they are hashed. */
  readonly files?: readonly DataFile[];
  readonly columns: readonly Column[];
}

export function fileDataset({ source, count, files = [], columns }: FileDataset): Dataset {
  const fields = columns.map(({ field }) => field);
  return {
    source,
    count,
    fields,
    isResident: files.every(({ isResident }) => isResident),
    stamp: files.map(({ stamp }) => stamp).join('\n'),
    computeSha256: () => sha256Of(files),
    read(name, ids, out) {
      const column = columns[fields.indexOf(checkedField({ fields, count }, name, ids, out))]!;
      if (column.storedAs === undefined)
        readRows(column.file, column.offset, fieldBytes(column.field), ids, out);
      else readConverted(column, column.storedAs, ids, out);
    },
    close: () => files.forEach((file) => file.close()),
  };
}

function readConverted(
  { field, file, offset }: Column,
  { bytes, get }: StoredAs,
  ids: Uint32Array,
  out: Uint8Array,
): void {
  const elements = elementCount(field.shape);
  const stored = new Uint8Array(ids.length * elements * bytes);
  readRows(file, offset, elements * bytes, ids, stored);
  const view = new DataView(stored.buffer);
  const target = numbersIn(field.dtype, out);
  for (let index = 0; index < target.length; index += 1) {
    const value = get(view, index * bytes);
    target[index] = value;
    if (field.dtype === 'int32' && target[index] !== value)
      refuseData(
        `${file.path}, field '${field.name}': sample ${ids[Math.floor(index / elements)]} holds ${value}, which is not an int32. Store numbers from -2147483648 to 2147483647.`,
      );
  }
}

/**
 * Finds a field by its name, and checks the other arguments of `Dataset.read`. Throws a plain
 * Error, since a wrong one is a bug.
 */
export function checkedField(
  { fields, count }: Pick<Dataset, 'fields' | 'count'>,
  name: string,
  ids: Uint32Array,
  out: Uint8Array,
): Field {
  const field = fields.find((each) => each.name === name);
  if (field === undefined) throw new Error(`The data set has no field ${name}`);
  for (let index = 0; index < ids.length; index += 1)
    if (ids[index]! >= count) throw new Error(`The data set has no sample ${ids[index]}`);
  const bytes = fieldBytes(field);
  if (out.length !== ids.length * bytes)
    throw new Error(
      `${ids.length} rows of ${bytes} bytes do not match an output buffer of ${out.length} bytes`,
    );
  return field;
}

/** Opens files and returns the result of `use`. Closes them if it throws. */
export async function withFiles<T>(
  paths: readonly string[],
  use: (files: readonly DataFile[]) => T | Promise<T>,
  residentBytes?: number,
): Promise<T> {
  const files: DataFile[] = [];
  try {
    for (const path of paths) files.push(await openDataFile(path, residentBytes));
    return await use(files);
  } catch (error) {
    for (const file of files) file.close();
    throw error;
  }
}
