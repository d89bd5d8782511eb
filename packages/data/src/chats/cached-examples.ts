/**
 * Keeps tokenized chats in the user's cache folder, beside the tokens of texts. A file is a row of
 * frames, each with its length, its SHA-256 and a value in the format of `node:v8`.
 */
import { hash } from 'node:crypto';
import { dirname, join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { cacheFolder, sha256, version } from '@lockstep/shared';
import { roomInCache } from '../common/cache.ts';
import { openCached, tidyCacheFolder, writeCached } from '../common/cached-file.ts';
import type { DataFile } from '../common/data-file.ts';
import type { Remarks } from './remarks.ts';

interface CachedExamples<Chat = unknown> {
  readonly chats: readonly Chat[];
  readonly texts: readonly Int32Array[];
  readonly unread: readonly string[];
  readonly remarks: Remarks;
}

/** To be raised when the same files give other examples than before, within a release. */
const conversion = 'chats 1';
const headerBytes = 4 + 32;
/** So many chats or texts make a frame, so that writing takes little further memory. */
const itemsPerFrame = 2000;
/** A token takes five bytes, and stands for at least one byte of its file. */
const mostBytesPerByte = 6;

const pathOf = (key: string): string =>
  join(cacheFolder('tokens'), sha256([conversion, version, key].join('\n')));

/** Does nothing if the cache has no room. `fileBytes`: the size of the files of the examples. */
export async function cacheExamples(
  key: string,
  { chats, texts, unread, remarks }: CachedExamples,
  fileBytes: number,
): Promise<void> {
  const path = pathOf(key);
  if ((await roomInCache(dirname(path))) < mostBytesPerByte * fileBytes) return;
  function* frames(): Generator<Uint8Array> {
    // Like the first write of a file, this may fail.
    tidyCacheFolder(dirname(path));
    yield* frameOf({ unread, remarks, counts: [chats.length, texts.length] });
    for (const items of [chats, texts])
      for (let start = 0; start < items.length; start += itemsPerFrame)
        yield* frameOf(items.slice(start, start + itemsPerFrame));
  }
  writeCached(path, frames());
}

function frameOf(value: unknown): Uint8Array[] {
  const bytes = serialize(value);
  const header = Buffer.concat([Buffer.alloc(4), hash('sha256', bytes, 'buffer')]);
  header.writeUInt32LE(bytes.length);
  return [header, bytes];
}

/** Undefined if the cache lacks them, or if its file is damaged or of a later version of Node. */
export function readCachedExamples<Chat>(key: string): CachedExamples<Chat> | undefined {
  const file = openCached(pathOf(key), key);
  if (file === undefined) return undefined;
  try {
    const [first, ...lists] = valuesIn(file);
    const { counts, unread, remarks } = first as CachedExamples & { counts: [number, number] };
    const items = lists.flat();
    if (items.length !== counts[0] + counts[1]) return undefined;
    const chats = items.slice(0, counts[0]);
    return { chats, texts: items.slice(counts[0]), unread, remarks } as CachedExamples<Chat>;
  } catch {
    return undefined;
  } finally {
    file.close();
  }
}

function* valuesIn(file: DataFile): Generator {
  const header = Buffer.alloc(headerBytes);
  for (let position = 0; position < file.size;) {
    file.read(position, header);
    const bytes = Buffer.alloc(Math.min(header.readUInt32LE(), file.size));
    file.read(position + headerBytes, bytes);
    if (!hash('sha256', bytes, 'buffer').equals(header.subarray(4)))
      throw new Error('A frame does not match its SHA-256');
    yield deserialize(bytes);
    position += headerBytes + bytes.length;
  }
}
