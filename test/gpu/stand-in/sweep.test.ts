/** A sweep on persistent workers, as in the guide to GPUs. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { longOnly } from '../../support/form.ts';
import {
  root,
  type Run,
  start,
  startRun,
  temporaryDirectory,
  within,
} from '../../support/harness.ts';
import { standIn, withoutCuda } from './stand-in.ts';

test(
  'a sweep outlives a trial that diverges and one that does not fit the GPU',
  { skip: withoutCuda || longOnly },
  async (t) => {
    const directory = await temporaryDirectory(t);
    const machine = await standIn(directory, { gpus: 2, computes: true, memoryMebibytes: 1000 });
    const bind = `ipc://${directory}/sweep`;
    const recipe = ['--recipe', join(root, 'test/fixtures/fragile.mjs')];
    for (const gpu of ['0', '1'])
      start(
        t,
        'worker',
        ['--persistent', '--gpu', gpu, '--connect', bind, '--metrics-port', '0', ...recipe],
        machine,
      );
    async function trial(exitCode: number, ...flags: string[]): Promise<Run> {
      const args = [...recipe, '--workers', '2', '--shards', '2', '--steps', '4', ...flags];
      const run = await startRun(t, { args, bind });
      assert.equal((await within(run, 'its end', run.exited, 240_000)).code, exitCode);
      return run;
    }
    const first = await trial(0);
    await trial(19, '--learning-rate', '1000');
    await trial(12, '--batch-size', '128');
    const last = await trial(0);
    assert.deepEqual((await last.summary()).weightsSha256, (await first.summary()).weightsSha256);
  },
);
