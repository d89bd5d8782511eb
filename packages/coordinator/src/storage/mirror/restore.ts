import { createWriteStream } from 'node:fs';
import { mkdir, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import {
  makeDirectory,
  onDisk,
  removeDirectory,
  renamePatiently,
  temporaryPrefix,
} from '@lockstep/shared';
import { headerFileName } from '../checkpoint/header.ts';
import type { Bucket } from './bucket.ts';
import { checkpointOf, objectName } from './checkpoints.ts';
import { forEachConcurrently } from './contents.ts';
import { pieceName, pieceOf } from './pieces.ts';

/**
 * Brings a run back from a bucket; false if that holds none. All files appear at once: a part is
 * never taken for a run.
 */
export async function restoreRun(directory: string, bucket: Bucket): Promise<boolean> {
  const names = new Set((await bucket.list()).map(({ name }) => name));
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
  await onDisk(directory, async () => {
    await mkdir(staging);
    await forEachConcurrently([...files], async ([file, starts]) => {
      const path = join(staging, ...file.split('/').filter((part) => part !== '..'));
      await mkdir(dirname(path), { recursive: true });
      for (const start of starts.toSorted((a, b) => a - b)) {
        const size = (await stat(path).catch(() => undefined))?.size ?? 0;
        // Other pieces are left from before they were joined.
        if (start !== size) continue;
        const piece = await bucket.get(pieceName(file, start));
        await pipeline(piece, createWriteStream(path, { flags: 'a' }));
      }
    });
    for (const name of await readdir(staging))
      await renamePatiently(join(staging, name), join(directory, name));
  });
  await removeDirectory(staging);
  return true;
}
