/**
 * Losses that are no means over the shards: which are found, and what a shard does in which nothing
 * counts.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  dataInputsOf,
  defineRecipe,
  initialFlat,
  type Recipe,
  sampleBlocks,
  sampleBytes,
  type Scalar,
  type Split,
  streams,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { judgeRecipe } from '../checks/judge-split.ts';
import { createCompute } from '../compute.ts';
import type { LocalCompute } from '../compute-interface.ts';
import type { GradientAnswer } from '../gradient-job.ts';
import { lossName } from '../inputs/tensors.ts';
import { cpu } from '../testing.ts';

interface Context {
  readonly tf: Tf;
  readonly losses: Tensor;
  readonly label: Tensor;
  readonly mask: Tensor;
}
type Loss = (context: Context) => { loss: Tensor; weight?: Tensor; metrics?: object };

/** Tells 10 classes apart by 3 numbers. `loss` is made of the samples' own losses. */
function recipeWith(loss: Loss, { hasClasses = true, isNormalized = false } = {}): Recipe {
  return defineRecipe({
    name: 'partial',
    batchSize: 16,
    epochs: 1,
    data: {
      image: { shape: [3], range: [0, 1] },
      label: { shape: [], dtype: 'int32', ...(hasClasses ? { classes: 10 } : {}) },
      mask: { shape: [], dtype: 'float32' },
    },
    inputs: {},
    networks: {
      net: (tf) =>
        tf.sequential({
          layers: [
            tf.layers.dense({ name: 'hidden', units: 5, inputShape: [3] }),
            ...(isNormalized ? [tf.layers.batchNormalization({ name: 'norm' })] : []),
            tf.layers.dense({ name: 'out', units: 10 }),
          ],
        }),
    },
    phases: [
      {
        name: 'classify',
        updates: 'net',
        inputs: ['image', 'label', 'mask'],
        loss({ tf, networks, image, label, mask }) {
          const right = tf.mul(tf.oneHot(label as never, 10), tf.logSoftmax(networks.net(image)));
          return loss({ tf, losses: tf.neg(tf.sum(right, -1)), label, mask }) as {
            loss: Scalar;
            weight?: Scalar;
          };
        },
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 1 } },
  });
}

async function computeOf(recipe: Recipe, batchSize = 16, shardCount = 4): Promise<LocalCompute> {
  const compute = await createCompute({
    backend: cpu,
    recipe,
    run: { seed: 1, batchSize, shardCount },
  });
  for (const [network, manifest] of Object.entries(compute.manifests))
    compute.setWeights(
      network,
      0,
      initialFlat(manifest, 7, streams.initialWeights),
      manifest.state && initialFlat(manifest.state, 7, 1),
    );
  return compute;
}

const judge = (recipe: Recipe, shardCount = 4): Promise<Split> =>
  judgeRecipe(cpu, recipe, { batchSize: 16, shardCount });
const isSplit = async (recipe: Recipe, shardCount?: number): Promise<boolean> =>
  (await judge(recipe, shardCount)).obstacle === undefined;

/** A mean over the samples with a weight, as a recipe writes it that knows nothing of shards. */
const over =
  (weightOf: (context: Context) => Tensor): Loss =>
  (context) => {
    const weights = tf32(context, weightOf(context));
    return {
      loss: context.tf.div(
        context.tf.sum(context.tf.mul(context.losses, weights)),
        context.tf.sum(weights),
      ),
    };
  };
const tf32 = ({ tf }: Context, tensor: Tensor): Tensor => tf.cast(tensor, 'float32');

describe('a loss that takes probabilities for logits', () => {
  type Compute = (tf: Tf, target: Tensor, output: Tensor) => Tensor;
  function judgeLoss(compute: Compute, isNew = true): Promise<Split> {
    const recipe = recipeWith(({ losses }) => ({ loss: losses }));
    const loss: Recipe['phases'][number]['loss'] = ({ tf, networks, image, label }) => ({
      loss: tf.mean(compute(tf, tf.oneHot(label as never, 10), networks['net']!(image as never))),
    });
    const run = { batchSize: 16, shardCount: 4, ...(isNew && { isNew }) };
    return judgeRecipe(cpu, { ...recipe, phases: [{ ...recipe.phases[0]!, loss }] }, run);
  }
  const losses: Record<string, [activation: 'softmax' | 'sigmoid', Compute]> = {
    softmaxCrossEntropy: ['softmax', (tf, y, x) => tf.losses.softmaxCrossEntropy(y, x)],
    logSoftmax: ['softmax', (tf, y, x) => tf.mul(y, tf.logSoftmax(x))],
    softmax: ['softmax', (tf, y, x) => tf.mul(y, tf.log(tf.softmax(x)))],
    sigmoidCrossEntropy: ['sigmoid', (tf, y, x) => tf.losses.sigmoidCrossEntropy(y, x)],
  };
  for (const [name, [activation, compute]] of Object.entries(losses))
    test(`is refused with ${name}, unless the run has begun`, async () => {
      const twice: Compute = (tf, y, x) => compute(tf, y, tf[activation](x));
      await assert.rejects(judgeLoss(twice), { message: new RegExp(`result of a ${activation}`) });
      assert.deepEqual(await judgeLoss(twice, false), {});
      assert.deepEqual(await judgeLoss(compute), {});
    });

  test('is not one beside a metric with a second softmax', async () => {
    const recipe = recipeWith(({ losses }) => ({ loss: losses }));
    const loss: Recipe['phases'][number]['loss'] = ({ tf, networks, image, label }) => {
      const wanted = tf.oneHot(label as never, 10);
      const found = tf.softmax(networks['net']!(image as never));
      const metrics = { share: tf.mean(tf.mul(wanted, tf.softmax(found))) };
      return { loss: tf.mean(tf.mul(wanted, tf.neg(tf.log(found)))), metrics };
    };
    const phases = [{ ...recipe.phases[0]!, loss }];
    const run = { batchSize: 16, shardCount: 4, isNew: true } as const;
    assert.deepEqual(await judgeRecipe(cpu, { ...recipe, phases }, run), {});
  });
});

const counted: Record<string, { loss: Loss; hasClasses?: false }> = {
  'some classes': { loss: over(({ tf, label }) => tf.less(label, 3)) },
  'all but the first class, as padding': { loss: over(({ tf, label }) => tf.greater(label, 0)) },
  'all but the last class': { loss: over(({ tf, label }) => tf.less(label, 9)) },
  'labels that are there, where -1 marks others': {
    loss: over(({ tf, label }) => tf.greaterEqual(label, 0)),
    hasClasses: false,
  },
  'weights of the data': { loss: over(({ tf, mask }) => tf.abs(mask)) },
  'a number that is guarded against 0': {
    loss: ({ tf, losses, mask }) => ({
      loss: tf.div(tf.sum(tf.mul(losses, tf.abs(mask))), tf.add(tf.sum(tf.abs(mask)), 1e-6)),
    }),
  },
};

const dependent: typeof counted = {
  'the root of a sum': { loss: ({ tf, losses }) => ({ loss: tf.sqrt(tf.sum(losses)) }) },
  'a sum plus a mean': { loss: ({ losses }) => ({ loss: losses.sum().add(losses.mean()) }) },
  'the greatest of all': { loss: ({ tf, losses }) => ({ loss: tf.max(losses) }) },
};

const fine: Record<string, Recipe> = {
  'a mean over all': recipeWith(({ tf, losses }) => ({ loss: tf.mean(losses) })),
  'a mean behind batch normalization': recipeWith(({ tf, losses }) => ({ loss: tf.mean(losses) }), {
    isNormalized: true,
  }),
  'a mean that tells its weight': recipeWith(({ tf, losses, label }) => {
    const counts = tf.cast(tf.less(label, 3), 'float32');
    return { loss: tf.div(tf.sum(tf.mul(losses, counts)), tf.sum(counts)), weight: tf.sum(counts) };
  }),
};

/** The answer for one shard of samples with these labels. */
async function answerOf(recipe: Recipe, labels: readonly number[]): Promise<GradientAnswer> {
  const compute = await computeOf(recipe, labels.length, 1);
  const blocks = sampleBlocks(dataInputsOf(recipe, recipe.phases[0]!), labels.length);
  const samples = new Uint8Array(sampleBytes(blocks)).fill(7);
  for (const { input, start } of blocks)
    if (input.name === 'label') samples.set(new Uint8Array(Int32Array.from(labels).buffer), start);
  return compute.gradient({ phase: 0, round: 0, shards: [0], samples });
}

describe('check that losses are batch means', () => {
  for (const [what, { loss, ...rest }] of Object.entries(counted))
    test(`splits a loss over ${what}, by its count`, async () => {
      for (const shardCount of [4, 16])
        assert.deepEqual(await judge(recipeWith(loss, rest), shardCount), {});
    });

  for (const [what, { loss, ...rest }] of Object.entries(dependent)) {
    test(`does not split a loss over ${what}`, async () => {
      for (const shardCount of [4, 16]) {
        const { obstacle = '', isDisproved } = await judge(recipeWith(loss, rest), shardCount);
        assert.match(
          obstacle,
          /^Recipe 'partial', phase 'classify': the loss is not known to be a mean/,
        );
        assert.equal(isDisproved, true);
      }
    });
  }

  test('a mean that cannot be traced is unproved, but not disproved', async () => {
    const recipe = recipeWith(({ tf, losses, label }) => ({
      loss: tf.mean(tf.add(losses, tf.tensor([...label.dataSync()]))),
    }));
    assert.deepEqual(Object.keys(await judge(recipe)), ['obstacle']);
  });

  test('refuses broadcasting [n] against [n, 1], also for standardized data', async () => {
    const column = {
      shape: [],
      dtype: 'float32',
      standardize: true,
      mean: 600,
      deviation: 250,
    } as const;
    const recipe = defineRecipe({
      name: 'prices',
      batchSize: 16,
      epochs: 1,
      data: { price: column, area: column },
      inputs: {},
      networks: {
        net: (tf) =>
          tf.sequential({
            layers: [tf.layers.dense({ name: 'price', units: 1, inputShape: [1] })],
          }),
      },
      phases: [
        {
          name: 'fit',
          updates: 'net',
          inputs: ['price', 'area'],
          loss: ({ tf, networks, price, area }) => ({
            loss: tf.mean(tf.square(tf.sub(price, networks.net(tf.reshape(area, [-1, 1]))))),
          }),
        },
      ],
      optimizers: { net: { kind: 'sgd', learningRate: 1 } },
    });
    for (const shardCount of [4, 1])
      await assert.rejects(
        judge(recipe, shardCount),
        /phase 'fit': its Sub broadcasts \[n\] against \[n, 1\].*squeeze.*expandDims/,
      );
    const phases = recipe.phases.map((phase) => ({ ...phase, isPerShard: true }));
    assert.ok(await isSplit({ ...recipe, phases }));
  });

  test('a column times as many features as samples is no such broadcast', async () => {
    for (const features of [5, 7]) {
      const recipe = recipeWith(({ tf, losses }) => ({
        loss: tf.sum(tf.mul(tf.expandDims(losses, 1), tf.ones([features]))),
      }));
      assert.ok(await isSplit(recipe));
    }
  });

  const logged: Record<string, (context: Context) => Tensor> = {
    root: ({ tf, losses }) => tf.sqrt(tf.mean(losses)),
    sum: ({ tf, losses }) => tf.sum(losses),
    maximum: ({ tf, mask }) => tf.max(mask),
  };
  const logging = (metric: (context: Context) => Tensor): Recipe =>
    recipeWith((context) => ({
      loss: context.tf.mean(context.losses),
      metrics: {
        counted: counted['weights of the data']!.loss(context).loss,
        other: metric(context),
      },
    }));
  for (const [what, metric] of Object.entries(logged))
    test(`splits a phase that logs a ${what}, and leaves that out`, async () => {
      const { obstacle, unreported = [] } = await judge(logging(metric));
      assert.deepEqual([obstacle, unreported.map((each) => each.metric)], [undefined, ['other']]);
      assert.deepEqual(await judge(logging(metric), 1), {});
    });

  test("a metric that is called 'loss' is proved as any other", async () => {
    const { unreported } = await judge(
      recipeWith(({ losses }) => ({ loss: losses.mean(), metrics: { loss: losses.sum() } })),
    );
    assert.equal(unreported?.[0]?.metric, 'loss');
  });

  test('a logged mean that is not proved costs no shards', async () => {
    assert.ok(await isSplit(logging(({ tf, mask }) => tf.mean(tf.reverse(mask)))));
  });

  const evaluating = (metric: (tf: Tf, values: Tensor) => Tensor): Recipe => ({
    ...fine['a mean over all']!,
    evaluations: [
      {
        name: 'test',
        inputs: ['mask'],
        metrics: ({ tf, mask }) => {
          const values = tf.square(mask as Tensor);
          return { mean: tf.mean(values), other: metric(tf, values) };
        },
      },
    ],
  });
  test('splits a sum, with the metrics that are sums, unless an evaluation is one too', async () => {
    const { phases } = recipeWith(({ losses, mask }) => ({
      loss: losses.sum().div(16),
      metrics: { total: mask.sum(), loss: mask.mean() },
    }));
    const sums = ['total', lossName].map((result) => ({ phase: 'classify', result }));
    assert.deepEqual(await judge({ ...evaluating((tf, x) => tf.mean(x)), phases }), { sums });
    const { obstacle } = await judge({ ...evaluating((tf, x) => tf.sum(x)), phases });
    assert.match(obstacle!, /is a sum.*shape\[0\].* at its RealDiv/);
  });

  const perShardPhases = ({ phases }: Recipe): Recipe['phases'] =>
    phases.map((phase) => ({ ...phase, isPerShard: true }));
  const functionsOfMeans: Record<string, Parameters<typeof evaluating>[0]> = {
    root: (tf, values) => tf.sqrt(tf.mean(values)),
    logarithm: (tf, values) => tf.log1p(tf.mean(values)),
    reciprocal: (tf, values) => tf.div(1, tf.mean(tf.add(values, 1))),
    variance: (tf, values) => tf.moments(values).variance,
    sum: (tf, values) => tf.sum(values),
    maximum: (tf, values) => tf.max(values),
  };
  for (const [what, metric] of Object.entries(functionsOfMeans))
    test(`refuses an evaluation of a ${what}, also with one shard or isPerShard`, async () => {
      const recipe = evaluating(metric);
      const rootLoss = recipeWith(({ tf, losses }) => ({ loss: tf.sqrt(tf.mean(losses)) }));
      const perShard = [recipe, rootLoss].map((each) => ({
        ...recipe,
        phases: perShardPhases(each),
      }));
      for (const [each, shardCount] of [
        [recipe, 4],
        [recipe, 1],
        [perShard[0]!, 4],
        [perShard[1]!, 4],
      ] as const)
        await assert.rejects(
          judge(each, shardCount),
          /evaluation 'test': metric 'other' is not a mean over samples.*summarize/,
        );
    });

  test('accepts an evaluation that compares samples only beside a loss that does', async () => {
    const recipe = evaluating((tf, values) => tf.logSumExp(values));
    await assert.rejects(judge(recipe, 1), /metric 'other'.*only beside a loss that does/);
    const comparing = recipeWith(({ tf, losses }) => ({ loss: tf.logSumExp(losses) }));
    assert.ok(await isSplit({ ...recipe, phases: perShardPhases(comparing) }));
    await judge({ ...recipe, phases: comparing.phases }, 1);
  });

  test('finds that a loss compares samples if it begins with a function of a mean', async () => {
    const mixed = (tf: Tf, values: Tensor) => tf.add(tf.sqrt(tf.mean(values)), tf.max(values));
    const phases = perShardPhases(recipeWith(({ tf, losses }) => ({ loss: mixed(tf, losses) })));
    assert.ok(await isSplit({ ...evaluating((tf, values) => tf.logSumExp(values)), phases }));
    await assert.rejects(judge({ ...evaluating(mixed), phases }), /metric 'other' is not a mean/);
  });

  test('refuses a broadcast in an evaluation beside a loss with isPerShard that has none', async () => {
    const recipe = evaluating((tf, values) => tf.mean(tf.sub(values, tf.expandDims(values, 1))));
    await assert.rejects(judge({ ...recipe, phases: perShardPhases(recipe) }), /broadcasts/);
  });

  test('accepts an evaluation of a mean of roots, scaled and shifted', async () => {
    const recipe = evaluating((tf, values) => tf.add(tf.mul(tf.mean(tf.sqrt(values)), 3), 1));
    for (const shardCount of [4, 1]) assert.ok(await isSplit(recipe, shardCount));
  });

  test('a metric that is a mean, but cannot be traced, costs no shards', async () => {
    assert.ok(await isSplit(evaluating((tf, values) => tf.mean(tf.tensor(values.dataSync())))));
  });

  test('accepts means, also with batch normalization or a weight', async () => {
    for (const [what, recipe] of Object.entries(fine)) assert.ok(await isSplit(recipe), what);
  });

  test('a fully masked shard contributes nothing, with or without a declared weight', async () => {
    const some = recipeWith(over(({ tf, label }) => tf.less(label, 3)));
    const { flats, outcomes } = await answerOf(some, [3, 9, 4]);
    assert.deepEqual(outcomes, [{ shard: 0, loss: 0, metrics: {}, weight: 0 }]);
    assert.ok(flats[0]!.every((value) => value === 0));
    assert.equal((await answerOf(some, [3, 2])).outcomes[0]!.weight, undefined);
  });

  test('a loss that is NaN for another reason stays NaN', async () => {
    const broken = recipeWith(({ tf, losses, label }) => ({
      loss: tf.mean(tf.add(losses, tf.log(tf.cast(tf.sub(5, label), 'float32')))),
    }));
    assert.ok(Number.isFinite((await answerOf(broken, [1, 2])).outcomes[0]!.loss));
    assert.deepEqual((await answerOf(broken, [1, 8])).outcomes, [
      { shard: 0, loss: NaN, metrics: {} },
    ]);
  });
});
