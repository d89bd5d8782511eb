/**
 * Follows flags from the command line to their effect. Unit tests check the parser and the function
 * that obeys, and these the lines between them. `settings.test.ts` has the flags that decide numbers.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { errorTable, system } from '@lockstep/shared';
import { stepOf } from '../../packages/coordinator/src/storage/checkpoint/name.ts';
import { requestCheckpoint } from '../../packages/coordinator/src/storage/run/checkpoint-request.ts';
import { gpus, library, machine } from '../support/gpu-machine.ts';
import {
  eventually,
  type Finished,
  refusal,
  root,
  start,
  startRun,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { freePort } from '../support/processes.ts';
import { eventsNamed } from '../support/scenarios.ts';

const recipe = join(root, 'test/fixtures/every-setting.mjs');
const data = join(root, 'test/fixtures/stored-runs/data');
const tiny = ['--recipe', recipe, '--data', data, '--hold-out', '0.25', '--evaluate-every', '100'];
const words = (line: string): string[] => line.split(' ');

const train = (t: TestContext, line: string, ...more: string[]): Promise<Finished> =>
  trainBare(t, { backendOf: wasm, args: [...tiny, ...words(line), ...more] });
const weightsOf = async (run: Finished) => (await run.completed()).weightsSha256;
/** The completed steps of each checkpoint. That of a stop may lie between the two phases of a step. */
const checkpointsOf = async ({ directory }: Finished): Promise<number[]> =>
  (await readdir(join(directory, 'checkpoints'))).map(stepOf);

describe("the coordinator's flags", { concurrency: false }, () => {
  test('decide the length of a run, its checkpoints, its files and its log', async (t) => {
    const run = await train(
      t,
      '--epochs 3 --batch-size 36 --checkpoint-every 1 --keep 2 --trace --tensorboard --log-level warn',
    );
    const { steps, images } = await run.completed();
    // 72 samples are not held out.
    assert.deepEqual([steps, images], [6, 3 * 72]);
    const checkpoints = await checkpointsOf(run);
    assert.deepEqual([checkpoints.length, checkpoints.at(-1)], [2, steps]);
    for (const name of ['trace.json', 'tensorboard'])
      assert.ok(existsSync(join(run.directory, name)));
    assert.doesNotMatch(run.output(), / INFO /);
  });

  test('--learning-rate-factor and --init-from reach the model', async (t) => {
    // The recipe's rate is 0.05.
    const doubled = await train(t, '--steps 2 --learning-rate-factor 2');
    const hashes = await weightsOf(doubled);
    assert.deepEqual(await weightsOf(await train(t, '--steps 2 --learning-rate 0.1')), hashes);
    const still = await train(
      t,
      '--steps 1 --seed 2 --learning-rate 1e-12 --init-from',
      doubled.directory,
    );
    assert.deepEqual(await weightsOf(still), hashes);
    assert.match(await readFile(join(still.directory, 'coordinator.log'), 'utf8'), /step 1\/1/);

    // As if it had died before its first checkpoint.
    const { directory } = still;
    for (const name of ['checkpoints', 'model', 'summary.json', 'losses.jsonl', 'events.jsonl'])
      await rm(join(directory, name), { recursive: true });
    const args = ['--resume', '--recipe', recipe];
    const resumed = await trainBare(t, { backendOf: wasm, directory, args });
    assert.match(resumed.output(), /has no checkpoint yet/);
    assert.deepEqual(await weightsOf(resumed), hashes);
  });

  test('--keep-best keeps a checkpoint, and --patience ends the run', async (t) => {
    // The loss falls, so no evaluation is better than the first.
    const run = await train(
      t,
      '--steps 20 --evaluate-every 1 --keep 1 --keep-best test/loss:max --patience 2',
    );
    assert.deepEqual([(await run.completed()).steps, await checkpointsOf(run)], [3, [1, 3]]);
  });

  test('--audit makes the coordinator compare gradients', async (t) => {
    const run = await train(t, '--steps 2 --workers 2 --audit 1');
    const [chosen] = await eventsNamed(run, 'topology');
    assert.match(String(chosen!['reason']), /a star.*compares them for --audit/);
  });
});

describe('a worker without a coordinator', () => {
  test('gives up after --reconnect-timeout', async (t) => {
    const flags = words(`--connect tcp://127.0.0.1:${await freePort()} --reconnect-timeout 1`);
    const { code, output } = await refusal(t, 'worker', [...flags, '--backend', 'wasm']);
    assert.equal(code, errorTable['coordinator-unreachable'].exitCode);
    assert.match(output, /No coordinator answered at \S+ within 1 s/);
  });
});

describe('a worker on a GPU', () => {
  const skip = !system.hasCudaBackend && 'needs a system with the backend cuda';

  test('takes the GPU of --gpu, and obeys its other flags', { skip }, async (t) => {
    const token = join(await temporaryDirectory(t), 'metrics.token');
    await writeFile(token, 'a-token-of-the-tests', { mode: 0o600 });
    const args = words('--steps 1000000 --execution eager --checkpoint-every 0 --keep 1');
    const run = await startRun(t, { args: [...tiny, ...args, '--metrics-token', token] });
    const flags = ['--connect', await run.endpoint(), '--recipe', recipe, '--metrics-token', token];
    const environment = { ...(await machine(t, gpus(4))), ...library };
    const worker = start(t, 'worker', [...flags, ...words('--gpu 2 --name third')], environment);
    const [joined] = await eventually(worker, 'its joining', async () => {
      const found = await eventsNamed(run, 'worker-joined');
      return found.length > 0 && found;
    });
    assert.deepEqual(
      [joined!['worker'], joined!['backend'], joined!['device']],
      ['third', 'cuda', 'Fake GPU (GPU 2)'],
    );

    await t.test('Prometheus finds its metrics, which need the token', async () => {
      const headers = { authorization: 'Bearer a-token-of-the-tests' };
      assert.equal((await fetch(`${await run.metricsUrl()}/metrics`)).status, 401);
      const answer = await fetch(`${await run.metricsUrl()}/sd`, { headers });
      // The coordinator lists itself first.
      const [, { targets }] = (await answer.json()) as [unknown, { targets: [string] }];
      const scrape = (options = {}) => fetch(`http://${targets[0]}/metrics`, options);
      assert.equal((await scrape()).status, 401);
      const scraped = await scrape({ headers });
      assert.match(await scraped.text(), /^lockstep_connected 1$/m);
    });

    await t.test('a requested checkpoint is kept beside the newest', async () => {
      await requestCheckpoint(run.directory);
      await eventually(run, 'a checkpoint', async () => (await eventsNamed(run, 'checkpoint'))[0]);
      const [requested] = await checkpointsOf(run);
      await eventually(run, 'a step', async () => (await run.losses()).length > requested!);
      run.child.kill('SIGTERM');
      await within(run, 'its end', run.exited);
      assert.deepEqual(await checkpointsOf(run), [requested, (await run.losses()).length]);
    });
  });
});
