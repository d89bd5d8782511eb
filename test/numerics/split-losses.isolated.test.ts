/** Losses written by hand: which are proved to be means, and that those may be split. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import { lossName } from '../../packages/worker/src/compute/inputs/tensors.ts';
import {
  areClose,
  backend,
  type Context,
  eager,
  type Loss,
  openRecipe,
  recipeOf,
  rowsOf,
  tf,
} from './split-batches.ts';

const withGradient = (x: Tensor, gradFunc: (dy: Tensor) => Tensor): Tensor =>
  tf.customGrad((input) => ({ value: (input as Tensor).mul(1), gradFunc }))(x);
/** A mean, whose gradient is a broadcast of these weights. */
const weightedGradient = (x: Tensor, weights: number[][], n: number): Tensor =>
  tf.customGrad((input) => ({
    value: (input as Tensor).mean(),
    gradFunc: (dy: Tensor) => tf.onesLike(x).mul(weights).mul(dy.div(n)),
  }))(x);
const masked = ({ errors, mask }: Context): Tensor => errors().mul(mask).sum();
const range = (n: number, spacing = 1): Tensor => tf.range(0, spacing * n, spacing, 'int32');

const means: Record<string, Loss> = {
  'a broadcast row of weights on two views, which a reshape separates': ({ errors }) => {
    const views = tf.concat([errors(), errors().sqrt()]);
    const weights = tf.onesLike(views).mul([1, 2, 3]);
    return views
      .reshape([2, -1, 3])
      .mul(weights.reshape([2, -1, 3]))
      .mean();
  },
  'a broadcast row of weights on two views, which are flattened': ({ errors }) => {
    const views = tf.concat([errors(), errors().sqrt()]);
    return tf.onesLike(views).mul([1, 2, 3]).flatten().sqrt().mul(views.flatten()).mean();
  },
  'a broadcast row of weights on two views, which a reshape joins': ({ errors, n }) => {
    const weights = tf.onesLike(tf.stack([errors(), errors()])).mul([1, 2, 3]);
    return errors()
      .mul(weights.reshape([n, 2, 3]).max(1))
      .mean();
  },
  'a mean of a broadcast row that a reshape cuts up': ({ errors, y, kernel }) => {
    const rows = tf.zerosLike(y).add(kernel.slice(0, [1, 3]));
    return rows.reshape([3, -1]).sin().mean().add(errors().mean());
  },
  'a mean of samples that a reshape spreads over two axes': ({ errors, y }) =>
    errors()
      .reshape([3, -1])
      .mul(y.reshape([3, -1]))
      .mean(),
  'tf.batchNorm without an offset or a scale': ({ errors }) =>
    tf.batchNorm(tf.batchNorm(errors(), [1], [2], undefined, [3]), [1, 2, 3], [1, 2, 3]).mean(),
  'a gradient that weights the columns': ({ errors, n }) =>
    weightedGradient(errors(), [[1, 2, 5]], n),
  'one value for each sample': ({ errors }) => errors().sum(1),
  'a sum divided by n': ({ errors, n }) => errors().sum().div(n),
  'weighted means of columns': ({ errors }) => errors().mean(0).mul([1, 2, 3]).sum(),
  'a penalty on weights': ({ errors, kernel }) => errors().mean().add(kernel.square().sum()),
  'a masked mean of each sample': ({ errors, mask }) =>
    errors().mul(mask).sum(1).div(mask.sum(1).maximum(1)).mean(),
  'real and fake samples in one call': ({ net, x, z, n }) =>
    tf.losses.sigmoidCrossEntropy(
      tf.concat([tf.ones([n, 3]), tf.zeros([n, 3])]),
      net(tf.concat([x, z])),
    ),
  'a gradient penalty': ({ net, x, errors }) =>
    tf
      .grad((input) => net(input).sum())(x)
      .square()
      .mean()
      .add(errors().mean()),
  'a choice by the step': ({ errors, step }) =>
    tf.where(step.greater(10), errors().mean(), errors().sqrt().mean()),
  'a reversed gradient': ({ errors }) => withGradient(errors(), (dy) => dy.neg()).mean(),
  'labels picked by a gather in batches': ({ errors, label }) =>
    tf.gather(errors(), label.expandDims(1), 1, 1).mean(),
  'labels picked by flat indices': ({ errors, label, n }) =>
    tf.gather(errors().flatten(), range(n, 3).add(label)).mean(),
  'labels picked by gatherND': ({ errors, y, label, n }) =>
    errors()
      .sum(1)
      .mul(tf.gatherND(y, tf.stack([range(n), label], 1)))
      .mean(),
  'a count that is returned as weight': (c) => ({
    loss: masked(c).div(c.mask.sum().maximum(1)),
    weight: c.mask.sum(),
  }),
};

const quotients: Record<string, Loss> = {
  'a count': (c) => masked(c).div(c.mask.sum()),
  'a count with a floor': (c) => masked(c).div(c.mask.sum().maximum(1)),
  'a clipped count': (c) => masked(c).div(c.mask.sum().clipByValue(1, Infinity)),
  'a count of integers that is clipped above that of the batch': (c) =>
    masked(c).div(c.mask.greater(0).sum().clipByValue(99.5, Infinity)),
  'a count in divNoNan': ({ errors, mask }) => tf.divNoNan(errors().sum(), mask.sum()),
  'a count in divNoNan, before the sum': ({ errors, mask }) =>
    tf.divNoNan(errors(), mask.sum()).sum(),
  'a mean far below its floor': ({ errors, mask }) =>
    errors().mul(mask).mul(1e-6).mean().div(mask.mul(1e-6).mean().maximum(1e-5)),
  'a floor above the count of the batch': (c) => masked(c).div(tf.maximum(100, c.mask.sum())),
  'a count with an epsilon, and a penalty': (c) =>
    masked(c).div(c.mask.sum().add(1e-8)).add(c.kernel.square().sum()),
  'a count far below its epsilon, and a penalty': (c) =>
    masked(c).mul(1e-7).div(c.mask.mul(1e-7).sum().add(1e-5)).add(c.kernel.square().sum()),
  'a mean far below its epsilon': ({ errors, mask }) =>
    errors().mul(mask).mul(1e-6).mean().div(mask.mul(1e-6).mean().add(1e-5)),
  'a count of other samples than those in the sum': ({ errors, mask }) =>
    errors().sum().div(mask.sum().maximum(1)),
  'a count of integers, made in a scope': (c) =>
    masked(c).div(tf.tidy(() => c.mask.greater(0).sum().maximum(1))),
  'a multiple of a count': (c) => masked(c).div(c.mask.max(1).sum().mul(3)),
  'the mean of a mask': ({ errors, mask }) => errors().mul(mask).mean().div(mask.mean()),
  'a sum that is negative in some shards': ({ errors, y }) => errors().sum().div(y.sum()),
  'the nonzero weights of tf.losses': ({ net, x, y, mask }) =>
    tf.losses.huberLoss(y, net(x), mask).add(tf.losses.meanSquaredError(y, net(x), mask)),
  'the sample weights of a cross-entropy': ({ net, x, y, mask }) =>
    tf.losses.softmaxCrossEntropy(y.softmax(), net(x), mask.sum(1), 0, tf.Reduction.MEAN),
  'the count of tf.losses, whatever weight is declared': ({ net, x, y, mask }) => ({
    loss: tf.losses.meanSquaredError(y, net(x), mask.mul(y.abs())),
    weight: mask.mul(y.abs()).sum(),
  }),
  'a count whose floor is also in the declared weight': (c) => {
    const weight = c.mask.sum().maximum(1);
    return { loss: masked(c).div(weight), weight };
  },
  'a count with a floor, subtracted from a constant': (c) =>
    tf.sub(1, masked(c).div(c.mask.sum().maximum(100))).mul(0.5),
  'two counts that are added': (c) =>
    masked(c).div(c.mask.sum().add(c.y.greater(0).cast('float32').sum()).add(1e-7)),
  'a count, beside metrics with other divisors': (c) => ({
    loss: masked(c).div(c.mask.sum()),
    metrics: {
      plain: c.errors().mean(),
      both: masked(c).div(c.mask.sum()).add(c.errors().mean()),
      positive: c.errors().sum().div(c.net(c.x).greater(0).sum()),
    },
  }),
};

/** Each with a part of the reason. */
const others: Record<string, readonly [Loss, RegExp]> = {
  'a root of a mean': [({ errors }) => errors().mean().sqrt(), /Sqrt is a function of a mean/],
  'a sum': [({ errors }) => errors().sum(), /it is a sum/],
  'a sum divided by n - 1': [
    ({ errors, n }) =>
      errors()
        .sum()
        .div(n - 1),
    /changes with the batch/,
  ],
  'a mean plus a small sum': [
    ({ errors }) => errors().mean().add(errors().sum().mul(1e-6)),
    /Add joins/,
  ],
  'the maximum of the batch': [({ errors }) => errors().max(), /Max combines samples/],
  'a contrastive loss': [
    ({ net, x, y, n }) =>
      tf.losses.softmaxCrossEntropy(tf.eye(n), tf.matMul(net(x), y, false, true)),
    /BatchMatMul pairs/,
  ],
  'a broadcast to pairs': [
    ({ net, x, y }) => net(x).sum(1, true).sub(y.sum(1)).square().mean(),
    /Sub broadcasts \[n\] against \[n, 1\]/,
  ],
  'centred outputs': [
    ({ net, x }) => net(x).sub(net(x).mean(0)).square().mean(),
    /Square gives each sample a statistic/,
  ],
  'mixup from step 1000': [
    ({ net, x, step }) => net(x.add(x.reverse(0).mul(step.greater(1000)))).mean(),
    /Reverse may combine/,
  ],
  'a branch on the batch size': [
    ({ errors, n }) => (n > 16 ? errors().sqrt() : errors().abs()).mean(),
    /Sqrt depends on the batch size/,
  ],
  'a branch on a value': [
    ({ errors }) =>
      errors()
        .mean()
        .mul(errors().dataSync()[0]! > 100 ? 0.1 : 1),
    /reads the values/,
  ],
  'a softmax over the batch': [
    ({ errors }) => errors().sum(1).softmax().mean(),
    /Softmax may combine/,
  ],
  'weights by place': [
    ({ errors, n }) =>
      errors()
        .sum(1)
        .mul(tf.linspace(0, 1, n))
        .mean(),
    /place in the batch/,
  ],
  'weights that take turns': [
    ({ errors, kernel, n }) =>
      errors()
        .sum(1)
        .mul(kernel.sum(1).tile([n / 4]))
        .mean(),
    /Tile may combine/,
  ],
  'weights that a reshape cuts up among the places': [
    ({ errors, y }) =>
      errors()
        .sum(1)
        .mul(tf.onesLike(y).mul([1, 2, 3]).reshape([3, -1]).sum(0))
        .mean(),
    /two axes/,
  ],
  'a reshape in place of a transpose': [
    ({ errors, y }) => errors().reshape([3, -1]).sub(y.transpose()).square().mean(),
    /two axes/,
  ],
  'flat indices that reach the next sample': [
    ({ errors, label, n }) =>
      tf.gather(errors().slice([0, 0], [-1, 2]).flatten(), range(n, 2).add(label)).mean(),
    /place in the batch/,
  ],
  'a learned divisor': [
    ({ errors, mask }) => errors().mul(mask).sum().div(errors().sum()),
    /RealDiv is a function of a mean/,
  ],
  'a masked mean plus a plain one': [
    (c) => masked(c).div(c.mask.sum()).add(c.errors().mean()),
    /Add joins/,
  ],
  'two counts': [
    (c) =>
      masked(c)
        .div(c.mask.sum())
        .add(masked(c).div(c.mask.max(1).sum())),
    /Add joins/,
  ],
  'a count plus one': [(c) => masked(c).div(c.mask.sum().add(1)), /more than 1e-5/],
  'a count with an upper bound': [
    (c) => masked(c).div(c.mask.sum().clipByValue(1, 9)),
    /ClipByValue/,
  ],
  'divNoNan and a penalty': [
    (c) => tf.divNoNan(masked(c), c.mask.sum()).add(c.kernel.square().sum()),
    /count \+ 1e-8/,
  ],
  'a sum divided by a constant': [
    ({ errors }) => errors().sum().div(32),
    /shape\[0\].* at its RealDiv/,
  ],
  'a floor and a penalty': [
    (c) => masked(c).div(c.mask.sum().maximum(1)).add(c.kernel.square().sum()),
    /count \+ 1e-8/,
  ],
  'another weight than the divisor': [
    (c) => ({ loss: masked(c).div(c.mask.sum()), weight: c.mask.max(1).sum() }),
    /does not divide by its 'weight'/,
  ],
  'a centred gradient': [
    ({ errors }) => withGradient(errors(), (dy) => dy.sub(dy.mean(0))).mean(),
    /custom gradient/,
  ],
  'a gradient that weights the thirds of the batch': [
    ({ errors, n }) => weightedGradient(errors().reshape([3, -1]), [[1], [2], [5]], n),
    /custom gradient/,
  ],
  'a clipped gradient under a count': [
    ({ errors, mask }) =>
      withGradient(errors(), (dy) => dy.clipByValue(-0.1, 0.1))
        .sum()
        .div(mask.sum()),
    /custom gradient/,
  ],
};

/** Checks that a loss and its metrics are proved, and that their shards add up to the batch. */
async function assertSplits(loss: Loss, evaluates: boolean): Promise<void> {
  const { prove, compute } = await openRecipe(recipeOf(loss));
  const rows = rowsOf(10);
  const whole = await compute(eager, rows, 1);
  const wanted = [whole.loss, ...Object.values(whole.metrics)];
  assert.deepEqual(Object.values(prove(10, 4).obstacles).filter(Boolean), []);
  if (evaluates) assert.deepEqual(Object.values(prove(10, 4, true).obstacles).filter(Boolean), []);
  for (const on of [eager, backend]) {
    const split = await compute(on, rows, 4, evaluates);
    assert.ok(areClose([split.loss, ...Object.values(split.metrics)], wanted), on.name);
    assert.ok(areClose(split.gradient, whole.gradient), on.name);
    if (evaluates) assert.ok(areClose(Object.values(split.evaluation), wanted), on.name);
  }
}

describe('proveSplit', () => {
  for (const [name, loss] of Object.entries(means))
    it(`proves ${name}`, () => assertSplits(loss, false));

  for (const [name, [loss, reason]] of Object.entries(others))
    it(`does not prove ${name}`, async () => {
      const { prove } = await openRecipe(recipeOf(loss));
      assert.match(prove(32, 4).obstacles[lossName] ?? 'proved', reason);
    });

  it('lets a private run clip tf.batchNorm without an offset or a scale in one pass', async () => {
    const recipe = recipeOf(means['tf.batchNorm without an offset or a scale']!);
    const { normsInOnePass } = await openRecipe(recipe, { isPrivate: true });
    assert.ok(normsInOnePass([rowsOf(4)])![0]!.every((norm) => norm > 0));
  });

  it('tells a broadcast and a function of a mean, also with one shard', async () => {
    const causes = [];
    for (const name of ['a broadcast to pairs', 'a root of a mean', 'the maximum of the batch']) {
      const { prove } = await openRecipe(recipeOf(others[name]![0]));
      causes.push(prove(32, 1, true).causes['loss']);
    }
    assert.deepEqual(causes, ['broadcast', 'functionOfMean', 'other']);
  });
});

describe('an evaluation with several denominators', () => {
  const quotient = (c: Context): Tensor => tf.divNoNan(masked(c), c.mask.sum());
  const sums: Record<string, Loss> = {
    ...Object.fromEntries(
      ['a masked mean plus a plain one', 'two counts', 'a floor and a penalty'].map((name) => [
        name,
        others[name]![0],
      ]),
    ),
    'a scaled difference': (c) =>
      tf.tidy(() => c.errors().mean().sub(quotient(c)).mul(c.step).div(7).neg().mean()),
  };
  for (const [name, loss] of Object.entries(sums))
    it(`adds up to ${name}`, async () => {
      const { prove, compute } = await openRecipe(recipeOf(loss));
      assert.equal(prove(10, 4, true).obstacles['loss'], undefined);
      const whole = await compute(eager, rowsOf(10), 1);
      const { evaluation } = await compute(backend, rowsOf(10), 4, true);
      assert.ok(areClose([evaluation['loss']!], [whole.loss]));
    });

  it('counts all shards if only one of a single sample is taken apart', async () => {
    const quotients = ({ errors, mask }: Context): Tensor => {
      const each = errors().mul(mask).sum(1).squeeze();
      return each.div(mask.sum()).add(each.square().div(mask.sum())).sum();
    };
    const { prove, compute } = await openRecipe(recipeOf(quotients));
    assert.equal(prove(8, 4, true).obstacles['loss'], undefined);
    const whole = await compute(eager, rowsOf(7), 1);
    const { loss, evaluation } = await compute(eager, rowsOf(7), 4, true);
    assert.ok(areClose([loss, evaluation['loss']!], [whole.loss, whole.loss]));
  });

  it('is not proved if a summand or a factor is no mean', async () => {
    const wrong: Loss[] = [
      (c) => quotient(c).add(c.errors().mean().sqrt()),
      (c) => quotient(c).add(c.errors().sum()),
      (c) => quotient(c).add(c.errors().mean()).mul(c.y.mean()),
      (c) => quotient(c).add(c.errors().mean()).square(),
    ];
    for (const loss of wrong)
      assert.ok((await openRecipe(recipeOf(loss))).prove(10, 4, true).obstacles['loss']);
  });
});

describe('shards that are weighted by a count', () => {
  for (const [name, loss] of Object.entries(quotients))
    it(`add up to a sum divided by ${name}`, () => assertSplits(loss, true));

  it('add up to a batch in which nothing counts', async () => {
    const loss = quotients['a count of other samples than those in the sum']!;
    const { compute } = await openRecipe(recipeOf(loss));
    const rows = rowsOf(8, () => 0);
    const whole = await compute(eager, rows, 1);
    const split = await compute(backend, rows, 4);
    assert.ok(areClose([split.loss, ...split.gradient], [whole.loss, ...whole.gradient]));
  });

  it('give zero for divNoNan if nothing counts', async () => {
    const { compute } = await openRecipe(recipeOf(quotients['a count in divNoNan']!));
    const { loss, gradient, evaluation } = await compute(
      backend,
      rowsOf(8, () => 0),
      4,
      true,
    );
    assert.ok([loss, evaluation['loss']!, ...gradient].every((each) => Math.abs(each) < 1e-20));
  });

  it('have the bits of a plain mean if every element counts', async () => {
    const rows = rowsOf(10, () => 1);
    const plain = await openRecipe(recipeOf((c) => masked(c).div(3 * c.n)));
    const counted = await openRecipe(recipeOf(quotients['a count']!));
    assert.deepEqual(await counted.compute(eager, rows, 4), await plain.compute(eager, rows, 4));
  });
});
