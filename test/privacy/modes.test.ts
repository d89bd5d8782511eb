/** The modes of the folders that hold a private run's data. */
import assert from 'node:assert/strict';
import { chmod, mkdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainBare } from '../support/here.ts';

const modeOf = async (path: string): Promise<number> => (await stat(path)).mode & 0o777;

test(
  'a private run closes its directory and the cache, and stays shared with a group',
  { skip: process.platform === 'win32' && 'needs modes' },
  async (t) => {
    const folder = await temporaryDirectory(t);
    cacheIn(t, folder);
    const cache = join(folder, 'lockstep');
    await mkdir(cache);
    await chmod(cache, 0o755);
    const { directory } = await trainBare(t, { args: ['--epsilon', '3', '--steps', '2'] });
    assert.deepEqual([await modeOf(cache), await modeOf(directory)], [0o700, 0o700]);
    for (const [before, after] of [
      [0o750, 0o750],
      [0o755, 0o700],
    ] as const) {
      await chmod(directory, before);
      await trainBare(t, { directory, args: ['--resume'] });
      assert.equal(await modeOf(directory), after);
    }
  },
);

test(
  'a private run is refused in a directory that it cannot close',
  { skip: process.platform === 'win32' && 'needs modes' },
  async (t) => {
    const directory = await temporaryDirectory(t);
    // A sticky folder is everybody's.
    await chmod(directory, 0o1777);
    await assert.rejects(trainBare(t, { directory, args: ['--epsilon', '3', '--steps', '2'] }), {
      code: 'config-invalid',
      message: /cannot be closed to other users.*--run-dir/,
    });
    await trainBare(t, {
      directory: join(directory, 'own'),
      args: ['--epsilon', '3', '--steps', '2'],
    });
  },
);
