/** A real disk that a test can fill. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, rmdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';

/**
 * Mounts a file system of few megabytes until the test ends, and returns its path. Undefined where
 * this user may not mount one.
 */
export async function mountSmallDisk(
  t: TestContext,
  megabytes: number,
): Promise<string | undefined> {
  const path = await mkdtemp(join(tmpdir(), 'lockstep-disk-'));
  const run = promisify(execFile);
  const isMounted = await run('mount', [
    '-t',
    'tmpfs',
    '-o',
    `size=${megabytes}m`,
    'tmpfs',
    path,
  ]).then(
    () => true,
    () => false,
  );
  t.after(async () => {
    if (isMounted) await run('umount', ['--lazy', path]);
    await rmdir(path);
  });
  return isMounted ? path : undefined;
}

/** Writes a file that takes all the room that is left on a small disk. */
export async function fill(path: string): Promise<void> {
  await assert.rejects(writeFile(path, Buffer.alloc(64 * 1024 * 1024)), { code: 'ENOSPC' });
}
