/**
 * Replicas (`--topology mesh`) with real processes: the bits of a star, whatever the number of
 * workers and whoever dies.
 */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { isLong } from '../support/form.ts';
import {
  needsSignals,
  pauseVariable,
  type Program,
  refusal,
  type Run,
  start,
  startRun,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { trainBare, trainHere } from '../support/here.ts';
import { assertLent, everyUpdateRun, resultOf } from '../support/replicas.ts';
import { eventsNamed, stepsDone } from '../support/scenarios.ts';

const steps = 60;
const short = [
  '--shards',
  '6',
  '--batch-size',
  '18',
  '--grid-every',
  '0',
  '--checkpoint-every',
  '0',
  '--steps',
  String(steps),
];
const mesh = ['--topology', 'mesh'];
const star = ['--topology', 'star'];

let reference: ReturnType<typeof resultOf> | undefined;
const undisturbed = (t: TestContext) =>
  (reference ??= trainHere(t, { args: [...short, ...star] }).then(resultOf));

/**
 * Starts a worker whose losses take their time, so that the run lasts until the test has disturbed
 * it.
 */
async function worker(
  t: TestContext,
  run: Run,
  name: string,
  args: readonly string[] = [],
): Promise<Program> {
  const flags = [
    '--connect',
    await run.endpoint(),
    '--backend',
    'jit',
    '--recipe',
    tinyRecipe,
    '--name',
    name,
    ...args,
  ];
  return start(t, 'worker', flags, { [pauseVariable]: '8' });
}

async function withWorkers(
  t: TestContext,
  names: readonly string[],
  args: readonly string[] = [],
  ofWorkers: readonly string[] = [],
) {
  const run = await startRun(t, {
    args: [...short, ...mesh, '--workers', String(names.length), ...args],
  });
  return { run, workers: await Promise.all(names.map((name) => worker(t, run, name, ofWorkers))) };
}

describe('data-parallel replicas', { concurrency: false }, () => {
  // wire.test.ts has replicas in bfloat16 too.
  for (const wire of ['float32', 'fp8-int8', ...(isLong ? ['int8-both', 'bf16', 'bf16-both'] : [])])
    test(`match the parameter server with --wire ${wire}, over shared memory and messages`, async (t) => {
      const args = [...(await everyUpdateRun(t)), '--wire', wire];
      const expected = await resultOf(await trainBare(t, { args: [...args, ...star] }));
      const ways = ['--workers 1', '--workers 3', '--workers 2 --carrier inline'];
      for (const way of wire === 'float32' ? ways : ways.slice(1)) {
        const run = await trainBare(t, { args: [...args, ...mesh, ...way.split(' ')] });
        assert.deepEqual(await resultOf(run), expected, way);
        await assertLent(run);
      }
    });

  test(
    'survive a killed, a new and a frozen worker, with keys',
    { skip: needsSignals },
    async (t) => {
      const keys = join(await temporaryDirectory(t), 'keys');
      assert.equal((await refusal(t, 'coordinator', ['keys', '--keys', keys])).code, 0);
      const key = ['--key', join(keys, 'worker.key')];
      const { run, workers } = await withWorkers(
        t,
        ['killed', 'frozen', 'stays'],
        ['--keys', keys],
        key,
      );
      await stepsDone(run, 4);
      workers[0]!.child.kill('SIGKILL');
      await stepsDone(run, 8);
      // Until the new one is there, or the frozen one is given up.
      workers[1]!.child.kill('SIGSTOP');
      await worker(t, run, 'late', key);
      assert.deepEqual(await resultOf(run), await undisturbed(t));
      assert.equal((await eventsNamed(run, 'worker-left'))[0]!['worker'], 'killed');
      assert.deepEqual(await eventsNamed(run, 'loan-lost'), []);
    },
  );

  test(
    'save the model when all processes are stopped, and resume as a parameter server',
    { skip: needsSignals },
    async (t) => {
      const { run, workers } = await withWorkers(t, ['a', 'b']);
      await stepsDone(run, 5);
      for (const { child } of [...workers, run]) child.kill('SIGTERM');
      for (const program of [...workers, run]) await within(program, 'its end', program.exited);
      const [last] = (await readdir(join(run.directory, 'checkpoints'))).filter((name) =>
        name.startsWith('step-'),
      );
      assert.equal(Number(/\d+/.exec(last!)![0]), (await run.losses()).length, 'no step is lost');
      assert.deepEqual(
        await resultOf(
          await trainHere(t, { directory: run.directory, args: ['--resume', ...star] }),
        ),
        await undisturbed(t),
      );
    },
  );

  test('resume a killed parameter-server run, and survive another coordinator crash', async (t) => {
    const bind =
      process.platform === 'win32'
        ? 'tcp://127.0.0.1:15557'
        : `ipc://${await temporaryDirectory(t)}/socket`;
    const often = ['--checkpoint-every', '4', '--workers', '2'];
    let run = await startRun(t, { args: [...short, ...often, ...star], bind });
    await Promise.all(['a', 'b'].map((name) => worker(t, run, name)));
    for (const step of [10, 22]) {
      await stepsDone(run, step);
      run.child.kill('SIGKILL');
      await run.exited;
      run = await startRun(t, {
        args: ['--resume', ...often, ...mesh],
        directory: run.directory,
        bind,
      });
    }
    assert.deepEqual(await resultOf(run), await undisturbed(t));
  });
});
