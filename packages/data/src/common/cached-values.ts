/**
 * Keeps plain values in a file of the user's cache folder. The file is a row of frames, each with its
 * length, its SHA-256 and a value in the format of `node:v8`.
 */
import { hash } from 'node:crypto';
import { dirname } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { openCached, tidyCacheFolder, writeCached } from './cached-file.ts';

const headerBytes = 4 + 32;

/** Does nothing if the file cannot be written. */
export function writeCachedValues(path: string, values: Iterable<unknown>): void {
  function* frames(): Generator<Uint8Array> {
    // Like the first write of a file, this may fail.
    tidyCacheFolder(dirname(path));
    for (const value of values) {
      const bytes = serialize(value);
      const header = Buffer.concat([Buffer.alloc(4), hash('sha256', bytes, 'buffer')]);
      header.writeUInt32LE(bytes.length);
      yield* [header, bytes];
    }
  }
  writeCached(path, frames());
}

/**
 * Empty if the cache lacks the file, or if it is damaged or of a later version of Node. One that is
 * cut off between two frames gives fewer values.
 */
export function readCachedValues(path: string): unknown[] {
  const file = openCached(path, path);
  if (file === undefined) return [];
  const values: unknown[] = [];
  const header = Buffer.alloc(headerBytes);
  try {
    for (let position = 0; position < file.size;) {
      file.read(position, header);
      const bytes = Buffer.alloc(Math.min(header.readUInt32LE(), file.size));
      file.read(position + headerBytes, bytes);
      if (!hash('sha256', bytes, 'buffer').equals(header.subarray(4))) return [];
      values.push(deserialize(bytes));
      position += headerBytes + bytes.length;
    }
    return values;
  } catch {
    return [];
  } finally {
    file.close();
  }
}
