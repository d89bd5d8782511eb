/**
 * A run begun on TensorFlow before runs had an arithmetic goes on with the kernels that it began
 * with, also on workers that loaded others.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { start, startRun, tinyRecipe, within } from '../support/harness.ts';
import { requireBuild } from '../support/tensorflow.ts';

test('a native run without an arithmetic version resumes to the same weights', async (t) => {
  if (!requireBuild(t)) return;
  const first = ['--arithmetic', '1', '--spawn', '--backend', 'tensorflow', '--grid-every', '0'];
  const whole = await startRun(t, { args: [...first, '--steps', '8'] });
  const run = await startRun(t, { args: [...first, '--steps', '4'] });
  const [wanted] = await Promise.all([whole.completed(), run.completed()]);

  // As the earlier versions wrote it. Their checkpoints are those of such a run, byte for byte.
  const path = join(run.directory, 'config.json');
  const { arithmetic, ...config } = JSON.parse(await readFile(path, 'utf8')) as Record<
    string,
    unknown
  >;
  assert.equal(arithmetic, 1);
  await writeFile(path, JSON.stringify({ ...config, spawn: false }));
  assert.doesNotMatch(
    await readFile(join(run.directory, 'checkpoints/step-000004/checkpoint.json'), 'utf8'),
    /arithmetic/,
  );

  const resumed = await startRun(t, {
    args: ['--resume', '--steps', '8'],
    directory: run.directory,
  });
  const worker = start(t, 'worker', [
    '--backend',
    'tensorflow',
    '--recipe',
    tinyRecipe,
    '--connect',
    await resumed.endpoint(),
  ]);
  assert.deepEqual((await resumed.completed()).weightsSha256, wanted.weightsSha256);
  assert.deepEqual(await within(worker, 'the end of the worker', worker.exited), {
    code: 0,
    signal: null,
  });
  const logged = worker.output().match(/starts again|Joined the run/g);
  assert.deepEqual(
    logged,
    process.platform === 'linux' ? ['starts again', 'Joined the run'] : ['Joined the run'],
  );
});
