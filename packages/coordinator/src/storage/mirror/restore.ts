import { createWriteStream } from 'node:fs';
import { mkdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import {
  exists,
  makeDirectory,
  onDisk,
  removeDirectory,
  renamePatiently,
  temporaryPrefix,
} from '@lockstep/shared';
import { headerFileName } from '../checkpoint/header.ts';
import { filesBelow } from '../disk/disk-space.ts';
import { sha256OfFiles } from '../disk/hash-files.ts';
import { move } from '../disk/move.ts';
import { checkpointOf, roleOf } from '../run/file-table.ts';
import { type Bucket, isArchived } from './bucket.ts';
import { objectName } from './checkpoints.ts';
import { forEachConcurrently } from './contents.ts';
import { markHome } from './home.ts';
import { liveObjects } from './markers.ts';
import { pieceName, pieceOf } from './pieces.ts';

/** Where a download lies once it is whole, until all its files are in their places. */
const downloadIn = (directory: string): string => join(directory, `${temporaryPrefix}downloaded`);

/** Whether a kill has interrupted a restore after its download: `completeRestore` goes on with it. */
export const isBeingRestored = (directory: string): Promise<boolean> =>
  exists(downloadIn(directory));

/** Whether a run goes on to the same results without a file. */
function isExpendable(file: string): boolean {
  const role = roleOf(file);
  return role === undefined || ['preview', 'report', 'log', 'setAside'].includes(role);
}

/** Brings a run back from a bucket; false if that holds none. It replaces no file in the directory. */
export async function restoreRun(
  directory: string,
  bucket: Bucket,
  warn: (sentence: string) => void = () => {},
): Promise<boolean> {
  const names = new Set(liveObjects(await bucket.list()).map(({ name }) => name));
  if (names.size === 0) return false;
  /** The starts of each file's pieces. */
  const files = new Map<string, number[]>();
  for (const name of names) {
    const checkpoint = checkpointOf(name);
    // Its upload, or its removal, was interrupted.
    if (checkpoint !== undefined && !names.has(objectName(checkpoint, headerFileName))) continue;
    const { file, start } = pieceOf(name);
    files.set(file, [...(files.get(file) ?? []), start]);
  }
  await makeDirectory(directory);
  const staging = join(directory, `${temporaryPrefix}restored`);
  await removeDirectory(staging);
  const archived: Error[] = [];
  await onDisk(directory, async () => {
    await mkdir(staging);
    await forEachConcurrently([...files], async ([file, starts]) => {
      const path = join(staging, ...file.split('/').filter((part) => part !== '..'));
      await mkdir(dirname(path), { recursive: true });
      for (const start of starts.toSorted((a, b) => a - b)) {
        const size = (await stat(path).catch(() => undefined))?.size ?? 0;
        // Other pieces are left from before they were joined.
        if (start !== size) continue;
        const piece = await bucket.get(pieceName(file, start)).catch((error: unknown) => {
          if (!isArchived(error) || !isExpendable(file)) throw error;
          archived.push(error);
        });
        if (piece === undefined) return;
        await pipeline(piece, createWriteStream(path, { flags: 'a' }));
      }
    });
    await renamePatiently(staging, downloadIn(directory));
  });
  await completeRestore(directory, warn);
  const others = archived.length > 1 ? `and ${archived.length - 1} more, ` : '';
  if (archived.length > 0)
    warn(
      `${archived[0]!.message} The run is restored without this file, ${others}which training does not need.`,
    );
  return true;
}

export async function completeRestore(
  directory: string,
  warn: (sentence: string) => void,
): Promise<void> {
  for (const file of await filesBelow(downloadIn(directory))) {
    const [from, to] = [join(downloadIn(directory), file), join(directory, file)];
    await makeDirectory(dirname(to));
    await onDisk(to, async () => {
      if (!(await exists(to))) return move(from, to);
      const [own, mirrored] = await sha256OfFiles([to, from]);
      if (own === mirrored) return;
      // The run needs its own files under their names. Any other file keeps its place.
      const isOfRun = ![undefined, 'report'].includes(roleOf(file));
      const beside = isOfRun
        ? `${to}.local-${own!.slice(0, 8)}`
        : `${to}.mirrored-${mirrored!.slice(0, 8)}`;
      await move(isOfRun ? to : from, beside);
      if (isOfRun) await move(from, to);
      warn(
        `${to} was there already, and differs from the mirror's. ${isOfRun ? 'It' : "The mirror's"} is kept as ${beside}.`,
      );
    });
  }
  await markHome(directory);
  await removeDirectory(downloadIn(directory));
}
