/**
 * Files of data, read by position from memory, or from the disk if large. Gzip files cannot be read
 * so, and are unpacked in memory.
 */
import { createHash } from 'node:crypto';
import { closeSync, openSync, readFileSync, readSync, type Stats } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import { shellWord, stampOf, unixAdvice } from '@lockstep/shared';
import { checkPath, readingFrom, refuseData, unreadable } from './refuse-data.ts';

/**
 * Files up to this size are kept in memory, and larger ones are read from the disk. MNIST's take 47
 * MB.
 */
export const maximumResidentBytes = 256 * 2 ** 20;
/**
 * Archives may unpack to this many times their size, and small ones to `bytes`. Images shrink by a
 * few percent, and tables to a tenth.
 */
export const unpackingLimit = { ratio: 100, bytes: 2 ** 28 } as const;
/** The number of bytes that are read at once to hash a file. */
const hashedBytes = 2 ** 22;

export interface DataFile {
  readonly path: string;
  /** Length of the file in bytes; for gzip, that of the unpacked data. */
  readonly size: number;
  readonly isResident: boolean;
  /** The path and `stampOf` the file, to notice changes. */
  readonly stamp: string;
  /**
   * Fills `out` with the file's bytes from `position` on. Throws `data-invalid` if the file ends
   * before.
   */
  read(position: number, out: Uint8Array): void;
  close(): void;
}

/** Throws `data-invalid` unless `path` is an ordinary file. */
export async function statFile(path: string): Promise<Stats> {
  const facts = await checkPath(path);
  // Reading a pipe could block forever.
  if (!facts.isFile()) refuseData(`${path}: this is not a file. Check the path given to --data.`);
  return facts;
}

/** Reads a whole file. Throws `data-invalid`, naming the `flag` that gave the path. */
export const readWhole = (path: string, flag?: string): Buffer =>
  readingFrom(path, () => readFileSync(path), flag);

/** Reads from `position` on into `buffer`, and returns the part of it that was filled. */
export function readPart(path: string, buffer: Buffer, position: number): Buffer {
  return readingFrom(path, () => {
    const descriptor = openSync(path, 'r');
    try {
      return buffer.subarray(0, readSync(descriptor, buffer, 0, buffer.length, position));
    } finally {
      closeSync(descriptor);
    }
  });
}

/** A file of more than `residentBytes` stays on the disk. */
export async function openDataFile(
  path: string,
  residentBytes = maximumResidentBytes,
): Promise<DataFile> {
  const facts = await statFile(path);
  const stamp = `${path} ${stampOf(facts)}`;
  if (facts.size <= residentBytes) {
    const stored = await readFile(path).catch((cause: unknown) => unreadable(path, cause));
    return residentFile(
      path,
      isGzip(stored) ? await gunzipBounded(path, stored, maximumResidentBytes) : stored,
      stamp,
    );
  }
  const file = openByPosition(path, facts.size, stamp);
  const first = new Uint8Array(2);
  file.read(0, first);
  if (!isGzip(first)) return file;
  file.close();
  refuseData(
    `${path}: a gzip file allows no random access, and with ${facts.size} bytes this one is too large to unpack in memory (at most ${maximumResidentBytes}). ${unpackAdvice(path)}`,
  );
}

export function residentFile(path: string, bytes: Uint8Array, stamp = path): DataFile {
  const read = (position: number, out: Uint8Array): void => {
    if (position + out.length > bytes.length) refuseEnd(path, bytes.length);
    out.set(bytes.subarray(position, position + out.length));
  };
  return { path, size: bytes.length, isResident: true, stamp, read, close() {} };
}

/**
 * Opens a part of a file, such as an array in an archive, as a file of its own. Closing it closes
 * the whole file.
 */
export function partOf(file: DataFile, path: string, start: number, size: number): DataFile {
  const read = (position: number, out: Uint8Array): void => {
    if (position + out.length > size) refuseEnd(path, size);
    file.read(start + position, out);
  };
  return { ...file, path, size, read };
}

export function openByPosition(path: string, size: number, stamp: string): DataFile {
  const descriptor = readingFrom(path, () => openSync(path, 'r'));
  const read = (position: number, out: Uint8Array): void => {
    for (let filled = 0; filled < out.length;) {
      const count = readingFrom(path, () =>
        readSync(descriptor, out, filled, out.length - filled, position + filled),
      );
      if (count === 0) refuseEnd(path, position + filled);
      filled += count;
    }
  };
  return { path, size, isResident: false, stamp, read, close: () => closeSync(descriptor) };
}

/** Reads all of a file. Each piece is valid until the next one is read. */
export function* piecesOf(file: DataFile): Generator<Uint8Array> {
  const buffer = new Uint8Array(Math.min(hashedBytes, file.size));
  for (let position = 0; position < file.size; position += hashedBytes) {
    const piece = buffer.subarray(0, file.size - position);
    file.read(position, piece);
    yield piece;
  }
}

/** The SHA-256 of the content of several files, one after the other. */
export function sha256Of(files: Iterable<DataFile>): string {
  const hash = createHash('sha256');
  for (const file of files) for (const piece of piecesOf(file)) hash.update(piece);
  return hash.digest('hex');
}

/**
 * Copies the rows `ids` of an array to `out`. The array begins at `offset` in the file.
 * Neighbouring rows are read together.
 */
export function readRows(
  file: DataFile,
  offset: number,
  rowBytes: number,
  ids: Uint32Array,
  out: Uint8Array,
): void {
  for (let row = 0; row < ids.length;) {
    const first = row;
    const id = ids[first]!;
    do row += 1;
    while (row < ids.length && ids[row] === id + row - first);
    file.read(offset + id * rowBytes, out.subarray(first * rowBytes, row * rowBytes));
  }
}

const isGzip = (bytes: Uint8Array): boolean => bytes[0] === 0x1f && bytes[1] === 0x8b;

const gzipProblems: Readonly<Record<string, string>> = {
  Z_BUF_ERROR: 'the gzip data is truncated',
  Z_DATA_ERROR: 'the gzip data is damaged',
};

/**
 * Unpacks gzip data. `path` is for messages. Throws `data-invalid` if it is damaged, or has more
 * than `limit` bytes.
 */
export async function gunzipBounded(
  path: string,
  compressed: Uint8Array,
  limit: number,
): Promise<Uint8Array> {
  try {
    return await promisify(gunzip)(compressed, { maxOutputLength: limit });
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException;
    const problem =
      code === 'ERR_BUFFER_TOO_LARGE'
        ? `it decompresses to more than ${limit} bytes, and a gzip file allows no random access. ${unpackAdvice(path)}`
        : `${gzipProblems[code] ?? message}. Fetch the file again, or point --data elsewhere.`;
    refuseData(`${path}: ${problem}`, cause);
  }
}

function refuseEnd(path: string, size: number): never {
  refuseData(
    `${path}: the file ends after ${size} bytes, before the requested sample. Has the file changed since the run began?`,
  );
}

function unpackAdvice(path: string): string {
  return `Unpack it first${unixAdvice(`: gunzip ${shellWord(path)}`, '.')}`;
}
