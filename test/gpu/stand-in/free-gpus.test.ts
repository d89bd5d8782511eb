/** Which GPUs the programs take on a machine that others use too. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  eventually,
  start,
  startRun,
  stopWith,
  temporaryDirectory,
} from '../../support/harness.ts';
import { eventsNamed, quick } from '../../support/scenarios.ts';
import { standIn, withoutCuda } from './stand-in.ts';

const timeoutMs = 600_000;

describe('free GPUs on the stand-in', { skip: withoutCuda }, () => {
  test("a run and a worker skip full GPUs and each other's GPUs", async (t) => {
    const directory = await temporaryDirectory(t);
    const machine = await standIn(directory, { gpus: 4, busyGpus: [1] });
    const environment = { ...machine, CUDA_VISIBLE_DEVICES: '1,2,3' };
    const args = [...quick, '--steps', '9999999', '--spawn', '--workers', '1'];
    const run = await startRun(t, { args, environment });
    await eventually(run, 'a step', () => / step \d+\//.test(run.output()), timeoutMs);
    assert.match(run.output(), /Passing over GPU 1 \(other processes hold/);
    assert.match(run.output(), /joined: cuda on .* \(GPU 2\)/);
    const [joined] = await eventsNamed(run, 'worker-joined');
    assert.match(
      String(joined!['device']),
      /\(GPU 1\)$/,
      'the label of metrics counts visible GPUs',
    );

    const worker = start(t, 'worker', ['--connect', `ipc://${directory}/nobody`], environment);
    await eventually(worker, 'a backend', () => /Backend \w+ on /.test(worker.output()), timeoutMs);
    assert.match(worker.output(), /GPU 2 \(another run.*\n.*Backend cuda on .* \(GPU 3\)/);

    await stopWith(run, 'SIGINT', 0);
    assert.match(run.output(), /Resume with: .* --gpus 2$/m);
  });
});
