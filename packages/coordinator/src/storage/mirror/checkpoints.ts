/**
 * The checkpoints in a bucket. checkpoint.json is uploaded last and removed first, so that a
 * checkpoint that has it is whole. One is removed only when a newer one is whole, or when the run
 * has gone back to before it.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { exists, ignoring, objectIn, onDisk } from '@lockstep/shared';
import { headerFileName, historyFileName } from '../checkpoint/header.ts';
import { comparePositions, parseCheckpointName } from '../checkpoint/name.ts';
import { checkpointNames, isUsable, readHeader } from '../checkpoint/read.ts';
import type { CheckpointStore } from '../checkpoint/store.ts';
import { decodeHistory } from '../run/history-file.ts';
import { type Contents, forEachConcurrently } from './contents.ts';

/** The name of the checkpoint that an object belongs to, if any. */
export function checkpointOf(object: string): string | undefined {
  const name = /^checkpoints\/([^/]+)\//.exec(object)?.[1];
  return name !== undefined && parseCheckpointName(name) !== undefined ? name : undefined;
}

export const objectName = (checkpoint: string, file: string): string =>
  `checkpoints/${checkpoint}/${file}`;

const isOlder = (one: string, other: string): boolean =>
  comparePositions(parseCheckpointName(one)!, parseCheckpointName(other)!) < 0;

type PinningStore = Pick<CheckpointStore, 'directory' | 'whilePinned'>;
/** The files, with their hashes, of the checkpoints that are known to be whole in the bucket. */
type KnownFiles = Map<string, unknown>;

export function mirrorCheckpoints(store: PinningStore, contents: Contents) {
  const known: KnownFiles = new Map();
  const upload = createUpload(store, contents, known);
  /** For checkpoints of earlier coordinators: in which term their run had last gone back. */
  const branches = new Map<string, number>();
  const names = (): string[] => [
    ...new Set(contents.names().flatMap((object) => checkpointOf(object) ?? [])),
  ];

  async function remove(name: string): Promise<void> {
    const objects = contents.names().filter((object) => checkpointOf(object) === name);
    const header = objectName(name, headerFileName);
    known.delete(name);
    if (objects.includes(header)) await contents.remove(header);
    await forEachConcurrently(
      objects.filter((object) => object !== header),
      contents.remove,
    );
  }
  async function isAbandoned(name: string, wentBackInTerm: number): Promise<boolean> {
    if (wentBackInTerm === 0) return false;
    if (!branches.has(name)) {
      const history = await contents.readListed(objectName(name, historyFileName));
      branches.set(name, decodeHistory(history ?? '')?.events.wentBackInTerm ?? 0);
    }
    return branches.get(name)! < wentBackInTerm;
  }

  return {
    upload,
    /** The last checkpoint after `newest`, unless the run has gone back from it. */
    async findLater(
      newest: string | undefined,
      wentBackInTerm: number,
    ): Promise<string | undefined> {
      const last = names()
        .filter((name) => contents.listed(objectName(name, headerFileName)))
        .reduce((one, other) => (one === undefined || isOlder(one, other) ? other : one), newest);
      return last === newest || (await isAbandoned(last!, wentBackInTerm)) ? undefined : last;
    },
    /**
     * Removes the checkpoints after `newest` from which the run has gone back. Others stay: this
     * run directory may only be behind the bucket, and then comes to them again.
     */
    async removeAbandoned(newest: string, wentBackInTerm: number): Promise<void> {
      for (const name of names())
        if (isOlder(newest, name) && (await isAbandoned(name, wentBackInTerm))) await remove(name);
    },
    /** Removes the checkpoints before `newest`, which is whole in the bucket, that the run has pruned. */
    async removePruned(newest: string): Promise<void> {
      const kept = await checkpointNames(store.directory);
      for (const name of names())
        if (isOlder(name, newest) && !kept.includes(name)) await remove(name);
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
  /** Whether the bucket has these files of a checkpoint. Earlier releases sent the header first. */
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
    if (bytes === undefined && file === historyFileName) return;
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
    await putIfChanged(name, historyFileName);
    await putIfChanged(name, headerFileName);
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
