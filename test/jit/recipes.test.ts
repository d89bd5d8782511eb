/**
 * Whole phases on `jit`: compiled, they have the gradients of `wasm` within rounding, and the same bits
 * in every instruction set, with threads, with shards in one pass, and in buckets.
 *
 * The hashes of the built-in recipes are stored. UPDATE_GOLDEN=1 writes them anew.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { builtInRecipe, recipeNames } from '@lockstep/models';
import { memoryBytes, type Recipe, sha256, systemClock, type Tensor } from '@lockstep/shared';
import { type Backend, backendFor, useRepairs } from '@lockstep/tensorflow';
import fc from 'fast-check';
import { recipeOf as tutorialRecipeOf } from '../../bench/tutorial-models.ts';
import { loadJit } from '../../packages/tensorflow/src/jit/backend.ts';
import { findProcessors } from '../../packages/tensorflow/src/jit/runtime/processor.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { createHostReplica } from '../../packages/worker/src/compute/replica/host-replica.ts';
import { replicaOf } from '../gpu/replica.ts';
import { assertEqualInBuckets, cases, run as bucketRun } from '../native/buckets.ts';
import { randomModels, recipeOf as randomRecipeOf } from '../native/random-models.ts';
import { layerCases } from '../numerics/layers/cases.ts';
import { recipeOf as layerRecipeOf } from '../numerics/layers/recipe.ts';
import { openStep, planBuiltIn } from '../support/built-in-step.ts';
import { isLong, scaleRuns } from '../support/form.ts';
import { root } from '../support/harness.ts';
import { relativeDistance } from '../support/numerics.ts';
import { gpt2s } from '../support/recipe-files.ts';
import { watchPasses, withThreads } from '../support/watch-passes.ts';

const processors = findProcessors();
const [widest, narrowest] = [await loadJit(processors[0]), await loadJit(processors.at(-1))];
const eager = backendFor({ execution: 'eager' }, widest);

/** Counts the passes with several shards. */
const watch = (backend: Backend, onJoin = (_shards: number) => {}): Backend =>
  watchPasses(backend, ({ shardCount }) => void (shardCount > 1 && onJoin(shardCount)));

/** Returns the hash of the step's gradients. */
async function checkStep(t: TestContext, prepared: Parameters<typeof openStep>[1]) {
  const wanted = await (await openStep(t, prepared, eager))();
  const step = await openStep(t, prepared, watch(widest));
  const found = await step();
  for (const [phase, { gradient }] of found.entries()) {
    const distance = relativeDistance(gradient, wanted[phase]!.gradient);
    assert.ok(distance < 1e-3, `the gradient of phase ${phase} is off by ${distance}`);
  }
  // After a few steps, shards are computed in one pass where that is faster.
  for (let repeat = 0; repeat < 4; repeat += 1) assert.deepEqual(await step(), found);
  assert.deepEqual(await (await openStep(t, prepared, withThreads(narrowest, 3)))(), found);
  return hashOf(found);
}

const hashOf = (phases: readonly { gradient: Float32Array }[]) =>
  sha256(Buffer.concat(phases.map(({ gradient }) => Buffer.from(gradient.buffer))));

const planOf = (recipe: Recipe, batchSize: number, shardCount: number) => ({
  recipe,
  plan: { run: { seed: 3, batchSize, shardCount } },
});

describe('phases on jit', () => {
  const file = join(root, 'test/fixtures/jit-hashes.json');
  const stored: Record<string, string> = JSON.parse(readFileSync(file, 'utf8'));
  for (const name of recipeNames.filter((each) => !gpt2s.includes(each)))
    test(`${name} has its stored hash`, async (t) => {
      const { recipe, plan } = await planBuiltIn(t, name, 2);
      const hash = await checkStep(t, { recipe, plan });
      if (process.env['UPDATE_GOLDEN'] === '1') {
        stored[name] = hash;
        writeFileSync(file, `${JSON.stringify(stored, null, 2)}\n`);
      }
      assert.equal(hash, stored[name]);
    });

  for (const [name, layer] of Object.entries(layerCases))
    if (layer.limitation === undefined)
      test(`the layer ${name}`, async (t) =>
        void (await checkStep(t, planOf(layerRecipeOf(layer), 4, 2))));

  test('random convolutional models', (t) =>
    fc.assert(
      fc.asyncProperty(randomModels, async (model) => {
        await checkStep(t, planOf(randomRecipeOf(model), 2 * model.batchSize, 2));
      }),
      { numRuns: scaleRuns(24) },
    ));

  test('four shards are joined at once, and not in halves first', async (t) => {
    const counts: number[] = [];
    const backend = watch(widest, (count) => void counts.push(count));
    const step = await openStep(t, planOf(layerRecipeOf(layerCases['conv2d']!), 8, 4), backend);
    for (let repeat = 0; repeat < 6; repeat += 1) await step();
    assert.deepEqual(counts, [4, 4, 4]);
  });

  const embedding = { kind: 'embedding', inputDim: 5000, outputDim: 24 };
  const layers = [embedding, { kind: 'flatten' }, { kind: 'dense', units: 10 }];
  const ofWords: Recipe = {
    ...tutorialRecipeOf({ batchSize: 17, shape: [5], layers }),
    data: { x: { shape: [5], dtype: 'int32', classes: 5000 } },
  };
  for (const [name, recipe] of [
    ['dense networks', builtInRecipe('gan')],
    ['convolutions', layerRecipeOf(layerCases['conv2dTranspose']!)],
    ['an embedding', ofWords],
    cases[0],
  ] as const)
    test(`unequal shards keep their bits when they are computed in one pass, with ${name}`, async (t) => {
      let joins = 0;
      const step = await openStep(
        t,
        planOf(recipe, 18, 7),
        watch(widest, () => (joins += 1)),
      );
      const wanted = await step();
      assert.equal(joins, 0, 'shards are joined only once their number has proved usual');
      for (let repeat = 0; repeat < 5; repeat += 1) assert.deepEqual(await step(), wanted);
      assert.ok(joins > 0);
    });

  for (const [name, recipe, way] of cases.slice(0, isLong ? 4 : 2))
    test(`buckets have the bits of the whole gradient, with ${name}`, async () => {
      const run = { ...bucketRun, ...way };
      const backend = withThreads(widest, 2);
      const compute = await createCompute({ backend, recipe, run, warn: assert.fail });
      const replica = await replicaOf(compute, recipe, (lent) =>
        createHostReplica(compute, run, lent, systemClock),
      );
      const counts = await assertEqualInBuckets(
        replica,
        recipe,
        () => backend.tf.memory().numTensors,
      );
      compute.dispose();
      assert.ok(counts.includes(8));
    });
});

describe('a recipe of its own on jit', () => {
  const dense = { kind: 'dense', units: 1 };
  const withLoss = (size: number, loss: (x: Tensor) => Tensor): Recipe => ({
    ...tutorialRecipeOf({ batchSize: 4, shape: [size], layers: [dense] }),
    phases: [
      {
        name: 'fit',
        updates: 'model',
        inputs: ['x'],
        loss: ({ networks, x }) => ({
          loss: tf.mean(tf.mul(networks['model']!(x as Tensor), loss(x as Tensor))),
        }),
      },
    ],
  });
  const { tf } = widest;

  test('is told of a kernel of wasm that takes a large share of its time', async (t) => {
    const recipe = withLoss(5000, (x) => tf.topk(x, 2).values);
    const compute = await createCompute({
      backend: widest,
      recipe,
      run: planOf(recipe, 4, 1).plan.run,
    });
    t.after(compute.dispose);
    // The kernel takes 100 ms, and all else a few.
    let nowMs = 0;
    t.mock.method(performance, 'now', () => (nowMs += 1));
    const kernel = tf.getKernel('TopK', 'wasm');
    const { kernelFunc } = kernel;
    t.mock.method(kernel, 'kernelFunc', (given: never) => ((nowMs += 100), kernelFunc(given)));
    let remark = '';
    await compute.fingerprint(({ reason }) => (remark = reason));
    assert.match(
      remark,
      /phase 'fit' spends about \d+ % of its time in TopK, which the backend jit does not compile/,
    );
  });

  const gradients = {
    'a division': [(x: Tensor) => tf.div(x, tf.add(x, 1e-20)), 0, 1e20],
    'a reciprocal': [(x: Tensor) => tf.mul(tf.reciprocal(x), 1e-30), 1e-20, -1e10],
  } as const;
  for (const [name, [compute, x, wanted]] of Object.entries(gradients))
    test(`has a finite gradient of ${name} whose divisor is 1e-20`, (t) => {
      useRepairs(tf);
      const { run, close } = widest.graphs!.replay!(({ inputs }) => [
        tf.grad(compute)(inputs['x']!),
      ]);
      t.after(close);
      const found = tf.tidy(
        () => run({ weights: {}, inputs: { x: tf.tensor([x]) } })[0]!.dataSync()[0]!,
      );
      assert.ok(Math.abs(found / wanted - 1) < 1e-6, `${found}`);
    });
});

describe('a shard beyond the memory of jit', () => {
  /** The sum of a chain of outer products, each of which the next one reads. */
  function sumChain(size: number, length: number) {
    const { tf, graphs } = widest;
    const { run, close } = graphs!.replay!(({ inputs: { x } }) => {
      const chain = [tf.matMul(x!, x!, false, true)];
      while (chain.length < length) chain.push(tf.matMul(chain.at(-1)!, chain.at(-1)!));
      return [tf.sum(chain.reduceRight((a, b) => tf.matMul(a, b)))];
    });
    try {
      tf.tidy(() => void run({ weights: {}, inputs: { x: tf.ones([size, 2]) } }));
    } finally {
      close();
    }
  }

  test('is refused for good, with advice, if a tensor has 2 GiB', () =>
    assert.throws(() => sumChain(24_000, 2), {
      code: 'backend-unavailable',
      message: /has a tensor of 2\.3 GB, .* Use more --shards, .* --backend tensorflow/,
    }));

  test('is refused for good if its activations exceed the machine', () =>
    assert.throws(() => sumChain(20_000, Math.ceil(memoryBytes() / 1.6e9) + 1), {
      code: 'backend-unavailable',
      message:
        /needs [\d.]+ [GT]B of memory, which this machine cannot allocate\. Use more --shards/,
    }));
});
