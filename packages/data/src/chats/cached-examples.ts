/** Keeps tokenized chats in the user's cache folder, beside the tokens of texts. */
import { dirname, join } from 'node:path';
import { cacheFolder, sha256, version } from '@lockstep/shared';
import { roomInCache } from '../common/cache.ts';
import { readCachedValues, writeCachedValues } from '../common/cached-values.ts';
import type { Remarks } from './remarks.ts';

interface CachedExamples<Chat = unknown> {
  readonly chats: readonly Chat[];
  readonly texts: readonly Int32Array[];
  readonly unread: readonly string[];
  readonly remarks: Remarks;
}

/** To be raised when the same files give other examples than before, within a release. */
const conversion = 'chats 2';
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
  const values: unknown[] = [{ unread, remarks, counts: [chats.length, texts.length] }];
  for (const items of [chats, texts])
    for (let start = 0; start < items.length; start += itemsPerFrame)
      values.push(items.slice(start, start + itemsPerFrame));
  writeCachedValues(path, values);
}

/** Undefined if the cache lacks them, or if its file is damaged or of a later version of Node. */
export function readCachedExamples<Chat>(key: string): CachedExamples<Chat> | undefined {
  const [first, ...lists] = readCachedValues(pathOf(key));
  if (first === undefined) return undefined;
  const { counts, unread, remarks } = first as CachedExamples & { counts: [number, number] };
  const items = lists.flat();
  if (items.length !== counts[0] + counts[1]) return undefined;
  const chats = items.slice(0, counts[0]);
  return { chats, texts: items.slice(counts[0]), unread, remarks } as CachedExamples<Chat>;
}
