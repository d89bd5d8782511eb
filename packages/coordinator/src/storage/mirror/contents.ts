/**
 * What a bucket holds. It is listed when the prefix is claimed, and then known from this process's
 * own requests: only one coordinator writes to a mirror.
 */
import { text } from 'node:stream/consumers';
import { LockstepError } from '@lockstep/shared';
import { type Bucket, isArchived, isRefused, type StoredObject } from './bucket.ts';
import type { createClaim } from './claim.ts';
import { liveObjects, markedNames, markerFolder } from './markers.ts';

export type Contents = ReturnType<typeof trackContents>;

/** How many requests of one kind are under way at a time. Each may hold 16 MB. */
const concurrentRequests = 8;

const byName = (listed: readonly StoredObject[]): Map<string, StoredObject | undefined> =>
  new Map(liveObjects(listed).map((each) => [each.name, each]));

export function trackContents(
  bucket: Bucket,
  listed: readonly StoredObject[],
  onRefusedDeletion: (error: Error) => void = () => {},
  claim?: ReturnType<typeof createClaim>,
) {
  /** Undefined for an object that this process has written, or has tried to. */
  let objects = byName(listed);
  /** The names that may have a deletion marker. */
  let marked = markedNames(listed);
  let isClosed = false;
  const checkOpen = (): void => {
    if (isClosed) throw new LockstepError('disk', `The upload to ${bucket.url} was cancelled.`);
  };
  async function checkWritable(): Promise<void> {
    checkOpen();
    await claim?.confirm();
    checkOpen();
  }
  async function takeOver(): Promise<string[]> {
    checkOpen();
    await claim?.take();
    const [now, before] = [await bucket.list(), objects];
    [objects, marked] = [byName(now), markedNames(now)];
    return [...objects.keys()].filter((name) => !before.has(name));
  }
  async function putMarker(name: string, content: string): Promise<void> {
    checkOpen();
    await bucket.put(markerFolder + name, Buffer.from(content), 0, content.length);
  }
  async function remove(name: string): Promise<void> {
    await checkWritable();
    objects.set(name, undefined);
    await bucket.remove(name).catch(async (error: unknown) => {
      if (!isRefused(error)) throw error;
      marked.add(name);
      await putMarker(name, 'deleted\n');
      onRefusedDeletion(error);
    });
    objects.delete(name);
  }
  return {
    /**
     * Claims the prefix, before anything is written. Resolves with the names of the objects that the
     * former coordinator has added since the first listing.
     */
    takeOver,
    /** The names of all objects that the bucket may have. */
    names: (): string[] => [...objects.keys()],
    /** An object as it was listed, unless this process has touched it since. */
    listed: (name: string): StoredObject | undefined => objects.get(name),
    holds: bucket.holds,
    async put(name: string, source: string | Uint8Array, start = 0, end = Infinity): Promise<void> {
      await checkWritable();
      // A request that fails may still have arrived.
      objects.set(name, undefined);
      await bucket.put(name, source, start, end);
      if (marked.has(name)) await putMarker(name, '');
      marked.delete(name);
    },
    remove,
    removeWhere: (isChosen: (name: string) => boolean): Promise<void> =>
      forEachConcurrently([...objects.keys()].filter(isChosen), remove),
    /** The text of an object that is still as it was listed, and not archived; undefined otherwise. */
    readListed: async (name: string): Promise<string | undefined> =>
      objects.get(name) &&
      bucket
        .get(name)
        .then(text, (error: Error) => (isArchived(error) ? undefined : Promise.reject(error))),
    /** Makes every further request fail. */
    close: (): void => void (isClosed = true),
  };
}

/**
 * Does `work` for a few items at a time. After an error it begins no further item, waits for those
 * under way, and throws.
 */
export async function forEachConcurrently<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>,
): Promise<void> {
  let next = 0;
  const errors: unknown[] = [];
  const takeItems = async (): Promise<void> => {
    while (next < items.length && errors.length === 0)
      await work(items[next++]!).catch((error: unknown) => errors.push(error));
  };
  await Promise.all(Array.from({ length: concurrentRequests }, takeItems));
  if (errors.length > 0) throw errors[0];
}
