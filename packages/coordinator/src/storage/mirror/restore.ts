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
import type { Bucket } from './bucket.ts';
import { pieceOf } from './copy.ts';

/**
 * Brings a run back from a bucket; false if that holds none. All files appear at once: a part is
 * never taken for a run.
 */
export async function restoreRun(directory: string, bucket: Bucket): Promise<boolean> {
  const objects = (await bucket.list()).map((name) => ({ name, ...pieceOf(name) }));
  if (objects.length === 0) return false;
  await makeDirectory(directory);
  const staging = join(directory, `${temporaryPrefix}restored`);
  await removeDirectory(staging);
  await onDisk(directory, async () => {
    for (const { name, file, start } of objects.toSorted((a, b) => a.start - b.start)) {
      const path = join(staging, ...file.split('/').filter((part) => part !== '..'));
      await mkdir(dirname(path), { recursive: true });
      const size = (await stat(path).catch(() => undefined))?.size ?? 0;
      // Other pieces are left from before they were joined.
      if (start === size)
        await pipeline(await bucket.get(name), createWriteStream(path, { flags: 'a' }));
    }
    for (const name of await readdir(staging))
      await renamePatiently(join(staging, name), join(directory, name));
  });
  await removeDirectory(staging);
  return true;
}
