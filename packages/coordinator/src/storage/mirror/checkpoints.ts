/**
 * The checkpoints in a bucket. checkpoint.json is uploaded last and removed first, so that a
 * checkpoint that has it is whole. One is removed only when a newer one is whole, or when the run
 * has gone back to before it.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { exists, ignoring, objectIn, onDisk } from '@lockstep/shared';
import type { CheckpointFiles } from '../checkpoint/format.ts';
import { headerFileName, historyFileName } from '../checkpoint/header.ts';
import { compareNames, keepFileName } from '../checkpoint/name.ts';
import { checkpointNames, isUsable, readHeader } from '../checkpoint/read.ts';
import type { PruningStore } from '../checkpoint/store.ts';
import { checkpointOf, roleOf } from '../run/file-table.ts';
import { type Contents, forEachConcurrently } from './contents.ts';

/** An empty object of this name marks a checkpoint that its run directory could not take. */
export const rescuedFileName = 'rescued';

export const objectName = (checkpoint: string, file: string): string =>
  `checkpoints/${checkpoint}/${file}`;

const isOlder = (one: string, other: string): boolean => compareNames(one, other) < 0;

/** The checkpoints that have this file among a bucket's objects, newest first. With a header, they are whole. */
export function checkpointsWith(objects: readonly string[], file = headerFileName): string[] {
  return objects
    .filter((object) => object.endsWith(`/${file}`))
    .flatMap((object) => checkpointOf(object) ?? [])
    .toSorted((one, other) => compareNames(other, one));
}

type PinningStore = Pick<PruningStore, 'directory' | 'whilePinned' | 'unwanted'>;
/** The files, with their hashes, of the checkpoints that are known to be whole in the bucket. */
type KnownFiles = Map<string, unknown>;

export function mirrorCheckpoints(store: PinningStore, contents: Contents) {
  const known: KnownFiles = new Map();
  const upload = createUpload(store, contents, known);
  const own = (): string[] => contents.names().filter((object) => roleOf(object) === 'checkpoint');
  const names = (): string[] => [...new Set(own().flatMap((object) => checkpointOf(object) ?? []))];

  async function remove(name: string): Promise<void> {
    const objects = own().filter((object) => checkpointOf(object) === name);
    const header = objectName(name, headerFileName);
    known.delete(name);
    if (objects.includes(header)) await contents.remove(header);
    await forEachConcurrently(
      objects.filter((object) => object !== header),
      contents.remove,
    );
  }

  return {
    upload,
    /** Removes the checkpoints after `last`. The newest goes last, so that a restore meanwhile loses no step. */
    async removeAfter(last: string): Promise<void> {
      for (const name of names().toSorted(compareNames))
        if (isOlder(last, name)) await remove(name);
    },
    /**
     * Removes the checkpoints before `newest`, which is whole in the bucket, that are torn or that
     * the run no longer wants. Those that only its disk had no room for stay.
     */
    async removePruned(newest: string): Promise<void> {
      const onDisk = await checkpointNames(store.directory);
      const wanted = checkpointsWith(contents.names()).filter(
        (name) => !store.unwanted().includes(name),
      );
      for (const name of names())
        if (isOlder(name, newest) && !onDisk.includes(name) && !wanted.includes(name))
          await remove(name);
    },
    /** Uploads a checkpoint from memory. */
    async rescue(name: string, files: CheckpointFiles): Promise<void> {
      await contents.put(objectName(name, rescuedFileName), new Uint8Array());
      for (const [file, bytes] of files) await contents.put(objectName(name, file), bytes);
    },
    /** Uploads the checkpoints before `newest` that the run keeps, and the bucket lacks. */
    async uploadOlder(newest: string): Promise<void> {
      for (const name of await checkpointNames(store.directory))
        if (
          isOlder(name, newest) &&
          !known.has(name) &&
          (await isUsable(join(store.directory, name), true))
        )
          await upload(name);
    },
  };
}

/** Makes the function that uploads a checkpoint, and resolves with false if the run has removed it. */
function createUpload(
  store: PinningStore,
  contents: Contents,
  known: KnownFiles,
): (name: string) => Promise<boolean> {
  /** Whether the bucket has these files of a checkpoint. Its header alone does not prove that. */
  async function hasFiles(
    name: string,
    files: Readonly<Record<string, { readonly length: number }>>,
  ): Promise<boolean> {
    if (known.has(name)) return isDeepStrictEqual(known.get(name), files);
    const isListed = Object.entries(files).every(
      ([file, { length }]) => contents.listed(objectName(name, file))?.bytes === length,
    );
    const header = isListed && (await contents.readListed(objectName(name, headerFileName)));
    return typeof header === 'string' && isDeepStrictEqual(objectIn(header)?.['files'], files);
  }
  /** Uploads a small file of a checkpoint, unless the bucket has it. */
  async function putIfChanged(name: string, file: string): Promise<void> {
    const [object, path] = [objectName(name, file), join(store.directory, name, file)];
    const listed = contents.listed(object);
    const bytes = await ignoring(readFile(path), 'ENOENT');
    if (bytes === undefined && file !== headerFileName) return;
    if (
      listed?.bytes !== bytes?.length ||
      listed === undefined ||
      !(await contents.holds(listed, path, 0))
    )
      await contents.put(object, path);
  }
  async function uploadPinned(name: string): Promise<boolean> {
    const path = join(store.directory, name);
    const { files } = await readHeader(path);
    if (!(await hasFiles(name, files))) {
      const header = objectName(name, headerFileName);
      // The run has gone back, and has come to this step again with other weights.
      known.delete(name);
      if (contents.names().includes(header)) await contents.remove(header);
      await forEachConcurrently(Object.keys(files), (file) =>
        contents.put(objectName(name, file), join(path, file)),
      );
    }
    for (const file of [historyFileName, keepFileName, headerFileName])
      await putIfChanged(name, file);
    known.set(name, files);
    return true;
  }
  return (name: string): Promise<boolean> =>
    store.whilePinned(name, () => {
      const path = join(store.directory, name);
      return onDisk(path, () => uploadPinned(name)).catch(async (error: unknown) => {
        if (await exists(path)) throw error;
        return false;
      });
    });
}
