/**
 * Programs that load TensorFlow in a user's terminal print none of its notices about oneDNN and
 * absl.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { start, startRun, tinyRecipe } from '../support/harness.ts';
import { requireBuild } from '../support/tensorflow.ts';

const skip = process.platform !== 'linux' && 'needs Linux';

test(
  "a worker started by hand, and coordinator sample, print only Lockstep's own lines",
  { skip },
  async (t) => {
    if (!requireBuild(t)) return;
    const run = await startRun(t, { args: ['--steps', '2'] });
    const worker = start(t, 'worker', [
      '--backend',
      'tensorflow',
      '--recipe',
      tinyRecipe,
      '--connect',
      await run.endpoint(),
    ]);
    await run.completed();
    const sample = start(t, 'coordinator', [
      'sample',
      '--run-dir',
      run.directory,
      '--backend',
      'tensorflow',
      '--count',
      '1',
    ]);
    for (const program of [worker, sample]) {
      assert.equal((await program.exited).code, 0);
      assert.match(program.output(), /INFO/);
      assert.doesNotMatch(program.output(), /oneDNN|absl|^[IWE]0000 /m);
    }
  },
);
