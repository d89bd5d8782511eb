/**
 * What recipes can say beyond one network a phase: the same bits for any number of workers, and, in
 * real processes, through a death and a resume. `vae` updates two networks at once, and its encoder
 * returns two tensors; `conditional.mjs` has the rest. `layers.mjs` has layers with noise and with
 * state, `frozen.mjs` frozen ones, and `dcgan` convolutions as well. The short form disturbs only
 * what has state.
 */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import {
  eventually,
  type Finished,
  type Line,
  root,
  startRun,
  startWorker,
  temporaryDirectory,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { isLong, longOnly } from '../support/form.ts';
import { changedCopy, smallGpt } from '../support/small-gpt.ts';

const file = join(root, 'test/fixtures/conditional.mjs');
const layers = join(root, 'test/fixtures/layers.mjs');
const frozen = join(root, 'test/fixtures/frozen.mjs');
/** By default, batch normalization would keep these small batches whole. */
const fourShards = ['--shards', '4'];
const gpt = smallGpt();
/**
 * The recipe `diffusion` with fewer images, drawn in fewer steps: drawing them takes longer than
 * training does.
 */
const diffusion = changedCopy('diffusion', [
  [/drawingSteps = 12/, 'drawingSteps = 2'],
  [/^    batchSize,$/m, '    batchSize,\n    gridRows: 1,'],
]);
const text = join(root, 'README.md');
/**
 * Flags for recipes whose steps are done in no time: enough steps that the run can be interrupted.
 */
const long = ['--steps', '24', '--grid-every', '12'];
const short = ['--steps', '8', '--grid-every', '4'];
/** Flags for recipes whose steps take seconds. */
const shortest = isLong ? short : ['--steps', '4', '--grid-every', '4'];

const counts = isLong ? [2, 3] : [2];
/** Recipes whose runs are killed and resumed in the short form of the tests. */
const disturbed = ['layers'];
/**
 * Recipes that the short form trains with whole programs. That two workers give the bits of one is
 * shown for built-in recipes by `test/numerics/sharded-gradient.test.ts` and in `test/native`.
 */
const inShort = ['conditional', 'layers', 'frozen layers'];

interface Made {
  /** All hashes in summary.json. */
  readonly hashes: Line;
  readonly losses: Line[];
}

async function madeBy(run: Finished): Promise<Made> {
  const hashes = Object.entries(await run.completed()).filter(([name]) => name.endsWith('Sha256'));
  return { hashes: Object.fromEntries(hashes), losses: await run.losses() };
}

for (const [name, args, workerArgs, length = short] of [
  ['digits', ['--recipe', 'digits', '--batch-size', '16'], ['--recipe', 'digits']],
  ['aae', ['--recipe', 'aae', '--batch-size', '16'], ['--recipe', 'aae']],
  ['vae', ['--recipe', 'vae', '--batch-size', '32'], ['--recipe', 'vae']],
  ['conditional', ['--recipe', file], ['--recipe', file], isLong ? long : short],
  ['wgan-gp', ['--recipe', 'wgan-gp', '--batch-size', '8'], ['--recipe', 'wgan-gp'], shortest],
  [
    'conditional-gan',
    ['--recipe', 'conditional-gan', '--batch-size', '16'],
    ['--recipe', 'conditional-gan'],
  ],
  ['classifier', ['--recipe', 'classifier', '--batch-size', '6'], ['--recipe', 'classifier']],
  ['layers', ['--recipe', layers, ...fourShards], ['--recipe', layers], long],
  [
    'frozen layers',
    ['--recipe', frozen, ...fourShards],
    ['--recipe', frozen],
    isLong ? long : short,
  ],
  [
    'dcgan',
    ['--recipe', 'dcgan', '--batch-size', '8', ...fourShards],
    ['--recipe', 'dcgan'],
    shortest,
  ],
  ['dense-gan', ['--recipe', 'dense-gan', '--batch-size', '16'], ['--recipe', 'dense-gan']],
  ['conv-gan', ['--recipe', 'conv-gan', '--batch-size', '8'], ['--recipe', 'conv-gan']],
  ['diffusion', ['--recipe', diffusion, '--batch-size', '8'], ['--recipe', diffusion], shortest],
  ['flow', ['--recipe', 'flow', '--batch-size', '8'], ['--recipe', 'flow'], shortest],
  ['gpt', ['--recipe', gpt, '--data', text], ['--recipe', gpt], isLong ? long : short],
] as const) {
  describe(name, { concurrency: false }, () => {
    let reference: Promise<Made> | undefined;
    const train = async (t: TestContext, workers: number): Promise<Made> =>
      madeBy(await trainHere(t, { args: ['--workers', String(workers), ...args, ...length] }));
    const undisturbed = (t: TestContext): Promise<Made> => (reference ??= train(t, 1));

    for (const workers of counts) {
      test(
        `gives the same weights with ${workers} workers as with 1`,
        { skip: !inShort.includes(name) && longOnly },
        async (t) => {
          assert.deepEqual(await train(t, workers), await undisturbed(t));
        },
      );
    }

    const skip = !disturbed.includes(name) && longOnly;
    test(
      'gives the same weights after killing a worker and the coordinator, and resuming',
      { skip },
      async (t) => {
        const directory = join(await temporaryDirectory(t), 'run');
        const first = await startRun(t, {
          directory,
          args: ['--workers', '2', ...args, ...length, '--checkpoint-every', '3'],
        });
        await startWorker(t, first, [...workerArgs, '--name', 'survivor']);
        const victim = await startWorker(t, first, [...workerArgs, '--name', 'victim']);
        await eventually(first, 'three steps', async () => (await first.losses()).length >= 3);
        victim.child.kill('SIGKILL');
        await eventually(
          first,
          'a checkpoint',
          async () => (await readdir(join(directory, 'checkpoints'))).length > 0,
        );
        first.child.kill('SIGKILL');
        await first.exited;
        const second = await trainHere(t, { directory, args: ['--resume', '--workers', '3'] });
        assert.deepEqual(await madeBy(second), await undisturbed(t));
      },
    );
  });
}

test('losses and metrics are named by phase, so equal names do not collide', async (t) => {
  const run = await trainHere(t, { args: ['--recipe', file, '--steps', '2'] });
  const line = (await run.losses())[1]!;
  assert.deepEqual(Object.keys(line['loss'] as object), ['first', 'second', 'generator']);
  assert.deepEqual(Object.keys(line['gradientNorm'] as object), ['first', 'second', 'generator']);
  assert.deepEqual(Object.keys(line['metrics'] as object), [
    'score',
    'penalty',
    'second/score',
    'second/penalty',
  ]);
});
