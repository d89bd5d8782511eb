import assert from 'node:assert/strict';
import { mkdir, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { scratchDirectory } from '../../../shared/src/disk/testing.ts';
import { findRuns } from './find-runs.ts';

test('a path names a run, or the runs in a folder with the newest first', async (t) => {
  const folder = scratchDirectory(t);
  const runs = ['mnist', 'fashion', 'letters'].map((name) => join(folder, name));
  for (const [age, run] of runs.entries()) {
    await mkdir(run);
    await writeFile(join(run, 'config.json'), '{}');
    await utimes(join(run, 'config.json'), 1e9 - 60 * age, 1e9 - 60 * age);
  }
  assert.deepEqual(await findRuns(folder), runs);
  assert.deepEqual(await findRuns(runs[1]), [runs[1]]);
  await assert.rejects(findRuns(join(folder, 'fashon')), /holds no run: .*such as .*fashion\./);
});
