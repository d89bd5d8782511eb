/**
 * Recipes on the real addon: whoever computes which shards changes no bit, and compiled phases have
 * the gradients of eager ones, bit for bit. TensorFlow may sum a loss in another order there: the
 * last bit of `vae`'s divergence differs.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { builtInRecipe, loadRecipe } from '@lockstep/models';
import { pictureGenerator, type Recipe, type ShardOutcome } from '@lockstep/shared';
import type { Backend } from '../../packages/tensorflow/src/backend/backend.ts';
import { compilePhase } from '../../packages/tensorflow/src/native/graph/backend.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import type { Compute } from '../../packages/worker/src/compute/compute-interface.ts';
import { eventually, startRun, temporaryDirectory } from '../support/harness.ts';
import { smallGpt } from '../support/small-gpt.ts';
import { busyWeights } from '../support/numerics.ts';
import { sumOfTwo, wholeRound } from '../numerics/two-workers.ts';
import { limitToAvx2, loadNative, repository, requireBuild } from '../support/tensorflow.ts';
import { isLong, longOnly } from '../support/form.ts';

limitToAvx2();

const file = join(repository, 'test/fixtures/conditional.mjs');
const gpt = smallGpt();
const augmented = join(repository, 'test/fixtures/augmented.mjs');
const recipes: Record<
  string,
  { readonly load: () => Promise<Recipe>; readonly name: string; readonly data?: string }
> = {
  digits: { load: async () => builtInRecipe('digits'), name: 'digits' },
  aae: { load: async () => builtInRecipe('aae'), name: 'aae' },
  vae: { load: async () => builtInRecipe('vae'), name: 'vae' },
  'wgan-gp': { load: async () => builtInRecipe('wgan-gp'), name: 'wgan-gp' },
  'conditional-gan': {
    load: async () => builtInRecipe('conditional-gan'),
    name: 'conditional-gan',
  },
  classifier: { load: async () => builtInRecipe('classifier'), name: 'classifier' },
  'dense-gan': { load: async () => builtInRecipe('dense-gan'), name: 'dense-gan' },
  'conv-gan': { load: async () => builtInRecipe('conv-gan'), name: 'conv-gan' },
  diffusion: { load: async () => builtInRecipe('diffusion'), name: 'diffusion' },
  flow: { load: async () => builtInRecipe('flow'), name: 'flow' },
  gpt: {
    load: async () => (await loadRecipe(gpt)).recipe,
    name: gpt,
    data: join(repository, 'README.md'),
  },
  conditional: { load: async () => (await loadRecipe(file)).recipe, name: file },
  augmented: { load: async () => (await loadRecipe(augmented)).recipe, name: augmented },
};

const counts = [1, 2, 3] as const;

const run = { seed: 5, batchSize: 10, shardCount: 3 } as const;

async function ready(backend: Backend, recipe: Recipe): Promise<Compute> {
  const compute = await createCompute({ backend, recipe, run });
  Object.entries(compute.manifests).forEach(([name, manifest], index) =>
    compute.setWeights(name, 0, busyWeights(manifest, index)),
  );
  return compute;
}

function assertClose(found: ShardOutcome, wanted: ShardOutcome): void {
  const figures = ({ loss, metrics }: ShardOutcome): [string, number][] =>
    Object.entries({ loss, ...metrics });
  const others = new Map(figures(wanted));
  for (const [figure, value] of figures(found)) {
    const other = others.get(figure)!;
    assert.ok(
      Math.abs(value - other) <= 1e-6 * Math.abs(other),
      `${figure}: ${value}, eager ${other}`,
    );
  }
}

/**
 * Recipes whose last bits differ between compiled and eager phases: in a graph, TensorFlow joins
 * some of their operations.
 */
const joined = ['gpt', 'conv-gan', 'diffusion', 'flow'];
/** Recipes that only the long form compares, since others have their layers and losses. */
const variations = ['digits', 'aae', 'conditional-gan', 'dense-gan'];

/** Flags of a run of real processes on `tensorflow`. */
function argumentsOf(title: string, steps: number): string[] {
  const { name, data } = recipes[title]!;
  const where = ['--recipe', name, ...(data === undefined ? [] : ['--data', data])];
  return [
    ...where,
    '--batch-size',
    '32',
    '--steps',
    String(steps),
    '--backend',
    'tensorflow',
    '--spawn',
    '--grid-every',
    '0',
  ];
}

describe('recipes on TensorFlow', () => {
  for (const [title, { load }] of Object.entries(recipes).filter(
    ([title]) => !joined.includes(title) && (isLong || !variations.includes(title)),
  )) {
    test(`${title}: compiled gradients equal eager ones bit for bit in every phase`, async (t) => {
      const tf = await loadNative(t);
      if (!tf) return;
      const recipe = await load();
      const on = (compile: Backend['compile']): Promise<Compute> =>
        ready({ name: 'tensorflow', device: '', tf, compile }, recipe);
      const eager = await on((phase) => phase);
      const compiled = await on((phase) => compilePhase(tf, phase));
      for (const phase of recipe.phases.keys()) {
        for (const round of [phase, phase + 40]) {
          const job = wholeRound(recipe, phase, round, run);
          const found = await compiled.gradient(job);
          const wanted = await eager.gradient(job);
          assert.deepEqual(found.flats, wanted.flats);
          assert.deepEqual([await sumOfTwo(compiled, recipe, job, run)], wanted.flats);
          for (const [shard, outcome] of found.outcomes.entries())
            assertClose(outcome, wanted.outcomes[shard]!);
        }
      }
      if (pictureGenerator(recipe) !== undefined)
        assert.deepEqual(
          await compiled.generate({ count: 16 }),
          await eager.generate({ count: 16 }),
        );
      eager.dispose();
      compiled.dispose();
    });
  }

  for (const title of Object.keys(recipes)) {
    test(
      `${title}: the same weights and evaluations with ${counts.join(', ')} workers`,
      { skip: longOnly },
      async (t) => {
        if (!requireBuild(t)) return;
        const evaluating =
          (await recipes[title]!.load()).evaluations === undefined ? [] : ['--evaluate-every', '0'];
        const made = async (workers: number): Promise<object> => {
          const training = await startRun(t, {
            args: [...argumentsOf(title, 8), ...evaluating, '--workers', String(workers)],
            // `flow` takes minutes for the test split on a busy machine.
            timeoutMs: 600_000,
          });
          const { weightsSha256 } = await training.completed();
          return { weightsSha256, evaluations: await training.evaluations() };
        };
        const [alone, ...others] = counts;
        const wanted = await made(alone);
        for (const workers of others) assert.deepEqual(await made(workers), wanted);
      },
    );

    test(
      `${title}: the same weights after killing a worker and the coordinator, and resuming`,
      { skip: longOnly },
      async (t) => {
        if (!requireBuild(t)) return;
        // Enough to be interrupted.
        const args = argumentsOf(
          title,
          ['diffusion', 'flow', 'wgan-gp'].includes(title) ? 12 : 100,
        );
        const directory = join(await temporaryDirectory(t), 'run');
        // It pauses without the worker that is killed.
        const first = await startRun(t, {
          directory,
          args: [...args, '--workers', '2', '--min-workers', '2', '--checkpoint-every', '3'],
        });
        await eventually(first, 'a checkpoint', async () =>
          (await first.events()).some(({ event }) => event === 'checkpoint'),
        );
        const victim = (await first.events()).find(({ event }) => event === 'worker-joined')!;
        process.kill(victim['pid'] as number, 'SIGKILL');
        await eventually(first, 'its loss', async () =>
          (await first.events()).some(({ event }) => event === 'worker-left'),
        );
        first.child.kill('SIGKILL');
        assert.equal((await first.exited).signal, 'SIGKILL');
        const undisturbed = await startRun(t, { args: [...args, '--workers', '1'] });
        const resumed = await startRun(t, {
          directory,
          args: ['--resume', '--spawn', '--workers', '3'],
        });
        assert.deepEqual(
          (await resumed.completed()).weightsSha256,
          (await undisturbed.completed()).weightsSha256,
        );
      },
    );
  }
});
