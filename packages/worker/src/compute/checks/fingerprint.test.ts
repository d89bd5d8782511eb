import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import type { Recipe, Tensor, Tf } from '@lockstep/shared';
import { defineRecipe, LockstepError, msg, option } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import type { LocalCompute } from '../compute-interface.ts';
import { createCompute } from '../compute.ts';
import { describeNetworks } from './describe-networks.ts';
import { digest } from './digest.ts';
import { drawWeights } from './fixed-weights.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');
const cpu: Backend = { name: 'cpu', device: 'cpu', tf, compile: (eager) => eager };

const regression = defineRecipe({
  name: 'regression',
  batchSize: 6,
  epochs: 1,
  real: { shape: [4], range: [0, 1] },
  inputs: { z: { shape: [4], distribution: 'normal' } },
  networks: {
    line: (library) =>
      library.sequential({
        layers: [library.layers.dense({ units: 4, name: 'only', inputShape: [4] })],
      }),
  },
  phases: [
    {
      name: 'fit',
      updates: 'line',
      inputs: ['real', 'z'],
      loss: ({ tf: library, networks, real, z }) => ({
        loss: library.mean(library.squaredDifference(real, networks.line(z))),
      }),
    },
  ],
  optimizers: { line: { kind: 'sgd', learningRate: 1 } },
  generate: ({ networks, z }) => networks.line(z),
});

function create(recipe: Recipe, shardCount = 4, backend = cpu): Promise<LocalCompute> {
  return createCompute({ backend, recipe, run: { seed: 3, batchSize: 6, shardCount } });
}

async function fingerprintOf(...options: Parameters<typeof create>): Promise<string> {
  return (await create(...options)).fingerprint();
}

function withLoss(
  wrap: (loss: Recipe['phases'][number]['loss']) => Recipe['phases'][number]['loss'],
): Recipe {
  return {
    ...regression,
    phases: regression.phases.map((phase) => ({ ...phase, loss: wrap(phase.loss) })),
  };
}

let calls = 0;
const hidden: Record<string, { recipe: Recipe; names: RegExp }> = {
  'a loss that draws noise with TF.js': {
    recipe: withLoss((loss) => (context) => ({
      loss: loss(context).loss.mul(context.tf.randomUniform([])),
    })),
    names: /^Recipe 'regression', phase 'fit' gave two different results/,
  },
  'a metric that depends on what was computed before': {
    recipe: withLoss((loss) => (context) => ({
      ...loss(context),
      metrics: { calls: context.tf.scalar((calls += 1)) },
    })),
    names: /phase 'fit' gave two different results.*declare them in the recipe's inputs/,
  },
  'pictures that draw noise': {
    recipe: { ...regression, generate: ({ tf: library }) => library.randomNormal([64, 4]) },
    names: /^Recipe 'regression', generate gave two different results/,
  },
};

describe('numerics fingerprint', () => {
  test('is equal for equal computations, and changes with loss, shard size or generated image', async () => {
    const base = await fingerprintOf(regression);
    assert.match(base, /^[0-9a-f]{64}$/);
    assert.equal(await fingerprintOf(regression), base);
    const others = [
      await fingerprintOf(regression, 2),
      await fingerprintOf(
        withLoss((loss) => (context) => ({ loss: loss(context).loss.mul(1.0000002) })),
      ),
      await fingerprintOf(
        withLoss((loss) => (context) => ({
          ...loss(context),
          metrics: { one: context.tf.scalar(1) },
        })),
      ),
      await fingerprintOf({
        ...regression,
        generate: ({ networks, ...inputs }) =>
          networks['line']!((inputs as unknown as { z: never }).z).neg(),
      }),
    ];
    assert.equal(new Set([base, ...others]).size, 5);
  });

  test('differs between execution modes, even with identical results', async () => {
    const marked: Backend = { ...cpu, mode: 'xla' };
    assert.equal(
      await fingerprintOf(regression, 4, marked),
      await fingerprintOf(regression, 4, marked),
    );
    assert.notEqual(await fingerprintOf(regression, 4, marked), await fingerprintOf(regression));
  });

  test('covers every shard size of the run', async () => {
    // Six samples in four shards: sizes 2 and 1. A backend that is wrong only at size 1 must differ.
    const erring: Backend = {
      ...cpu,
      compile: (eager) => (inputs) => {
        const outputs = eager(inputs);
        return inputs.inputs['z']!.shape[0] === 1
          ? { ...outputs, gradient: outputs.gradient.mul(1.0000002) }
          : outputs;
      },
    };
    assert.notEqual(await fingerprintOf(regression, 4, erring), await fingerprintOf(regression));
    assert.equal(await fingerprintOf(regression, 3, erring), await fingerprintOf(regression, 3));
  });

  test('leaves the loaded weights untouched, and leaks no tensors', async () => {
    const compute = await create(regression);
    const flat = Float32Array.from({ length: 20 }, (_, index) => index / 20);
    compute.setWeights('line', 4, flat);
    const job = { phase: 0, round: 1, shards: [2], samples: Uint8Array.from([1, 2, 3, 4]).fill(9) };
    // Shard 2 has one sample.
    const before = await compute.gradient(job);
    const tensors = compute.tensorCount();
    await compute.fingerprint();
    assert.equal(compute.tensorCount(), tensors);
    assert.equal(compute.version('line'), 4);
    assert.deepEqual(await compute.gradient(job), before);
  });

  for (const [what, { recipe, names }] of Object.entries(hidden)) {
    test(`refuses ${what}`, async () => {
      await assert.rejects(fingerprintOf(recipe), (error) => {
        assert.ok(error instanceof LockstepError);
        assert.equal(error.code, 'numerics-mismatch');
        assert.match(error.message, names);
        return true;
      });
    });
  }

  test('generates two images where possible, and else a full grid', async () => {
    const countsWith = async (fewest: number): Promise<number[]> => {
      const counts = new Set<number>();
      const generate: Recipe['generate'] = ({ z }) => {
        assert.ok(z!.shape[0] >= fewest);
        counts.add(z!.shape[0]);
        return z!;
      };
      const run = { seed: 3, batchSize: 6, shardCount: 2 };
      await (
        await createCompute({ backend: cpu, recipe: { ...regression, generate }, run })
      ).fingerprint();
      return [...counts];
    };
    assert.deepEqual([await countsWith(1), await countsWith(8)], [[2], [64]]);
  });

  test("passes a backend's warning to READY with its options as structured data", async () => {
    const warning = msg`Use ${option({ precision: 'half' })}.`;
    const compute = await create(regression, 4, { ...cpu, warning });
    const { remark, parts } = await describeNetworks(compute, regression.name);
    assert.equal(remark, 'Use --precision half.');
    assert.deepEqual(parts, ['Use ', { options: { precision: 'half' } }, '.']);
  });
});

describe('a fingerprint whose made-up samples give NaNs', () => {
  type Prepare = (amount: Tensor) => Tensor;
  const field = { shape: [3], dtype: 'float32' } as const;
  const amounts = (prepare: Prepare): Recipe => ({
    name: 'amounts',
    batchSize: 6,
    epochs: 1,
    optimizers: regression.optimizers,
    inputs: {},
    data: { amount: field },
    networks: {
      line: () =>
        tf.sequential({ layers: [tf.layers.dense({ units: 1, name: 'only', inputShape: [3] })] }),
    },
    phases: [
      {
        name: 'fit',
        updates: 'line',
        inputs: ['amount'],
        loss: ({ networks, amount }) => ({
          loss: tf.mean(tf.square(networks['line']!(prepare(amount!)))),
        }),
      },
    ],
  });

  /** A backend that changes each element of a gradient, given its bits. */
  const changing = (change: (word: number, isNan: boolean) => number): Backend => ({
    ...cpu,
    compile: (eager) => (inputs) => {
      const outputs = eager(inputs);
      const values = outputs.gradient.dataSync<'float32'>().slice();
      const words = new Uint32Array(values.buffer).map((word, at) =>
        change(word, Number.isNaN(values[at])),
      );
      return { ...outputs, gradient: tf.tensor(new Float32Array(words.buffer)) };
    },
  });
  const otherSign = changing((word, isNan) => (isNan ? word ^ (1 << 31) : word));
  const otherLastBit = changing((word, isNan) => (isNan ? word : word ^ 1));

  async function describeOn(backend: Backend, prepare: Prepare) {
    const run = { seed: 3, batchSize: 6, shardCount: 1 };
    return describeNetworks(
      await createCompute({ backend, recipe: amounts(prepare), run }),
      'amounts',
    );
  }
  const agrees = async (backend: Backend, prepare: Prepare): Promise<boolean> =>
    (await describeOn(backend, prepare)).fingerprint ===
    (await describeOn(cpu, prepare)).fingerprint;

  const mixed = (amount: Tensor): Tensor => tf.matMul(amount, tf.ones([3, 3]));
  for (const [what, prepare] of Object.entries<Prepare>({
    'a root': (amount) => mixed(tf.sqrt(amount)),
    'a logarithm of what exceeds one': (amount) => mixed(tf.log(tf.sub(amount, 0.99))),
  }))
    test(`ignores the sign of a NaN from ${what}, and still notices a last bit`, async () => {
      assert.deepEqual(
        [await agrees(otherSign, prepare), await agrees(otherLastBit, prepare)],
        [true, false],
      );
      assert.equal((await describeOn(cpu, prepare)).remark, undefined);
    });

  const always: Prepare = (amount) => tf.sqrt(tf.sub(amount, 100));

  test('warns if every kind of sample gives NaNs, and ignores their sign', async () => {
    assert.equal(await agrees(otherSign, always), true);
    assert.match((await describeOn(cpu, always)).remark!, /phase 'fit' has NaNs in its gradient/);
    const clipped: Prepare = (amount) => tf.sqrt(tf.maximum(tf.sub(amount, 100), 0));
    assert.equal((await describeOn(cpu, clipped)).remark, undefined);
  });
});

describe('the fingerprint of a large model', () => {
  test('repeats the first random numbers of a large parameter', () => {
    const initializer = { kind: 'uniform', min: 1, max: 2 } as const;
    const parameters = [
      { name: 'kernel', shape: [2, 4], offset: 0, initializer },
      { name: 'bias', shape: [2], offset: 8, initializer },
    ];
    const [all, cut] = [Infinity, 3].map((most) =>
      drawWeights({ parameters, length: 10 }, 0, most),
    );
    assert.deepEqual(
      [...cut!],
      [0, 1, 2, 0, 1, 2, 0, 1, 8, 9].map((index) => all![index]),
    );
  });

  test('depends on the last bit of any element of a large gradient', () => {
    const length = 2 ** 20 + 3;
    const digests = [-1, 0, 70_000, length - 1].map((changed) => {
      const gradient = new Float32Array(length).fill(1);
      if (changed >= 0) gradient[changed] = 1 + 2 ** -23;
      return digest([['gradient', gradient]]);
    });
    assert.equal(new Set(digests).size, digests.length);
  });
});
