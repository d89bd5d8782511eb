/**
 * The promise, with real processes: the same seed gives the same weights, bit for bit, whatever the
 * workers, the addresses and the faults.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { largeRecipe } from '../bench/large-recipe.ts';
import {
  eventually,
  type Finished,
  needsSignals,
  type Run,
  startRun,
  startWorker,
  type Summary,
  temporaryDirectory,
  within,
} from './harness.ts';
import { trainHere } from './here.ts';
import { eventsNamed, hold, type Outcome, stepsDone, waitForLate } from './scenarios.ts';

const steps = 30;
/** Number of steps of a run that is disturbed. */
const longSteps = 80;
const short = ['--grid-every', '0', '--checkpoint-every', '0'];
const bits = ({
  weightsSha256,
}: Pick<Summary, 'weightsSha256'>): Readonly<Record<string, string>> => weightsSha256;

interface Training {
  readonly workers: number;
  readonly args?: readonly string[];
  readonly bind?: string;
}

/** Trains a whole run with spawned workers. */
async function train(
  t: TestContext,
  { workers, args = [], bind }: Training,
): Promise<Outcome & { run: Run }> {
  const run = await startRun(t, {
    args: [
      '--workers',
      String(workers),
      '--spawn',
      '--backend',
      'wasm',
      ...short,
      '--steps',
      String(steps),
      ...args,
    ],
    ...(bind === undefined ? {} : { bind }),
  });
  return { run, ...(await outcomeOf(run)) };
}

async function outcomeOf(run: Finished): Promise<Outcome> {
  const { weightsSha256 } = await run.completed();
  return { weightsSha256, losses: await run.losses() };
}

const shardsCommitted = async (run: Finished): Promise<Record<string, number>> =>
  (await eventsNamed(run, 'coordinator-ended'))[0]!['shardsCommitted'] as Record<string, number>;

describe('same bits', { concurrency: false }, () => {
  const references = new Map<number, Promise<Outcome>>();
  /**
   * Weights and losses of a run with one worker that nothing disturbs; computed once for each
   * length.
   */
  const undisturbed = (t: TestContext, length = steps): Promise<Outcome> => {
    const reference =
      references.get(length) ??
      trainHere(t, { args: [...short, '--steps', String(length)] }).then(outcomeOf);
    references.set(length, reference);
    return reference;
  };

  for (const [workers, title, carrier, isIpc] of [
    [2, 'over ipc', process.platform === 'linux' ? 'shm' : 'inline', true],
    [3, 'over tcp, tensors in messages', 'inline', false],
  ] as const) {
    const skip = isIpc && process.platform === 'win32' && 'needs ipc://';
    test(
      `with ${workers} workers ${title}, as with 1; each had shards committed`,
      { skip },
      async (t) => {
        const bind = isIpc
          ? { bind: `ipc://${join(await temporaryDirectory(t), 'lockstep.sock')}` }
          : {};
        const { run, ...outcome } = await train(t, {
          workers,
          args: carrier === 'inline' ? ['--carrier', carrier] : [],
          ...bind,
        });
        assert.deepEqual(bits(outcome), bits(await undisturbed(t)));
        const committed = await shardsCommitted(run);
        assert.equal(Object.keys(committed).length, workers);
        for (const [worker, count] of Object.entries(committed))
          assert.ok(count > 0, `${worker} committed nothing`);
        assert.equal(
          Object.values(committed).reduce((sum, count) => sum + count, 0),
          steps * 2 * 4,
        );
        for (const joined of await eventsNamed(run, 'worker-joined'))
          assert.equal(joined['carrier'], carrier);
      },
    );
  }

  test('with 6 workers, 6 shards and a batch of 500 (shards of two sizes) as with 1', async (t) => {
    const args = [...short, '--shards', '6', '--batch-size', '500', '--steps', '4'];
    const six = await trainHere(t, { args: [...args, '--workers', '6'] });
    assert.deepEqual(await outcomeOf(six), await outcomeOf(await trainHere(t, { args })));
    assert.equal(Object.keys(await shardsCommitted(six)).length, 6);
  });

  test('another seed gives different weights', async (t) => {
    const other = await outcomeOf(
      await trainHere(t, { args: [...short, '--steps', String(steps), '--seed', '2'] }),
    );
    const reference = bits(await undisturbed(t));
    for (const network of Object.keys(reference))
      assert.notEqual(bits(other)[network], reference[network]);
  });

  test(
    'when a worker is killed with -9 in the middle, and its shards are reassigned; three threads add up a long network, as one does',
    { skip: needsSignals },
    async (t) => {
      const recipe = join(await temporaryDirectory(t), 'large.mjs');
      await writeFile(recipe, largeRecipe(6e6).text);
      const args = ['--recipe', recipe, '--batch-size', '4', '--steps', '12'];
      const one = await outcomeOf(
        await trainHere(t, { args: [...short, ...args, '--threads', '1'] }),
      );
      const run = await startRun(t, {
        args: ['--workers', '2', ...short, ...waitForLate, ...args, '--threads', '3'],
      });
      await startWorker(t, run, ['--recipe', recipe, '--name', 'survivor']);
      const victim = await startWorker(t, run, ['--recipe', recipe, '--name', 'victim']);
      await stepsDone(run, 5);
      // Held first, so that it certainly has shards when it dies.
      await hold(run, { pid: victim.child.pid!, name: 'victim' });
      victim.child.kill('SIGKILL');
      assert.deepEqual(bits(await run.completed()), bits(one));
      const [reassigned] = await eventsNamed(run, 'shards-reassigned');
      assert.ok(
        (reassigned!['shards'] as number[]).length >= 1,
        'at least one shard was reassigned',
      );
      assert.equal((await eventsNamed(run, 'worker-left'))[0]!['worker'], 'victim');
      assert.deepEqual(await run.losses(), one.losses);
      assert.doesNotMatch(run.output(), /thread for arithmetic/);
    },
  );

  test(
    'when a worker joins half-way, and shares the work from then on',
    { skip: needsSignals },
    async (t) => {
      const run = await startRun(t, {
        args: [
          '--workers',
          '1',
          '--topology',
          'star',
          ...short,
          ...waitForLate,
          '--steps',
          String(longSteps),
        ],
      });
      const first = await startWorker(t, run, ['--name', 'first']);
      await stepsDone(run, 5);
      // The run stands still until the other one is there, however long it takes to start.
      await hold(run, { pid: first.child.pid!, name: 'first' });
      await startWorker(t, run, ['--name', 'late']);
      const joined = await eventually(run, 'the late worker', async () =>
        (await eventsNamed(run, 'worker-joined')).find((line) => line['worker'] === 'late'),
      );
      first.child.kill('SIGCONT');
      const summary = await run.completed();
      assert.ok((joined['round'] as number) >= 10, 'it joined after training had begun');
      assert.ok((await shardsCommitted(run))['late']! > 0, 'it did some of the work');
      assert.deepEqual(bits(summary), bits(await undisturbed(t, longSteps)));
    },
  );

  test(
    'when the run is stopped and resumed with another number of workers; the losses are the same lines',
    { skip: needsSignals },
    async (t) => {
      const directory = join(await temporaryDirectory(t), 'run');
      const args = [
        '--workers',
        '2',
        '--spawn',
        '--backend',
        'wasm',
        ...short,
        '--steps',
        String(longSteps),
      ];
      const first = await startRun(t, { directory, args });
      await stepsDone(first, 5);
      first.child.kill('SIGTERM');
      assert.deepEqual(await within(first, 'an orderly end', first.exited), {
        code: 21,
        signal: null,
      });
      const stoppedAt = (await first.losses()).length;
      assert.ok(stoppedAt < longSteps, `stopped in the middle, at ${stoppedAt}`);
      const second = await startRun(t, {
        directory,
        args: ['--resume', '--workers', '3', '--spawn'],
      });
      const whole = await undisturbed(t, longSteps);
      assert.deepEqual(bits(await second.completed()), bits(whole));
      assert.deepEqual(await second.losses(), whole.losses);
    },
  );
});
