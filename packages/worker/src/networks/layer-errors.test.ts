import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Layer, lambdaLayer } from '@lockstep/models';
import type { Tensor, Tensor4D, Tf } from '@lockstep/shared';
import { createCompute } from '../compute/compute.ts';
import { cpu } from '../compute/testing.ts';

type Loss = (tf: Tf, net: (x: Tensor) => Tensor, x: Tensor) => Tensor;
const plain: Loss = (_, net, x) => net(x).mean();
const penalty: Loss = (tf, net, x) =>
  tf
    .grad((at: Tensor) => net(at).square().sum())(x)
    .square()
    .mean();

/** Checks a recipe, as a worker does before training, whose network ends with this layer. */
async function tryRecipe(last: (tf: Tf) => Layer, loss = plain): Promise<void> {
  const first = (tf: Tf): Layer =>
    tf.layers.dense({ name: 'first', inputShape: [2, 2, 3], units: 3 });
  const compute = await createCompute({
    backend: cpu,
    run: { seed: 1, batchSize: 8, shardCount: 2 },
    recipe: {
      name: 'one',
      batchSize: 8,
      epochs: 1,
      real: { shape: [2], range: [0, 1] },
      inputs: { x: { shape: [2, 2, 3], distribution: 'normal' } },
      networks: { net: (tf) => tf.sequential({ layers: [first(tf), last(tf)] }) },
      phases: [
        {
          name: 'fit',
          updates: 'net',
          inputs: ['x'],
          loss: ({ tf, networks, x }) => ({ loss: loss(tf, networks['net']!, x!) }),
        },
      ],
      optimizers: { net: { kind: 'sgd', learningRate: 1 } },
    },
  });
  await compute.fingerprint().finally(() => compute.dispose());
}

const own =
  (compute: (tf: Tf, x: Tensor4D) => Tensor) =>
  (tf: Tf): Layer =>
    lambdaLayer(tf, (x: Tensor4D) => compute(tf, x), { name: 'own' });
const same = own((_, x) => x);

const mistakes: Record<string, readonly [RegExp, (tf: Tf) => Layer, Loss?]> = {
  'a wrong reshape names its layer and both shapes': [
    /layer 'grid' \(Reshape\) cannot reshape \[n, 2, 2, 3\] to \[n, 5, 2\]: a sample has 12 numbers, and the targetShape needs 10\./,
    (tf) => tf.layers.reshape({ name: 'grid', targetShape: [5, 2] }),
  ],
  'a wrong reshape with an open axis says what must divide': [
    /Reshape layer number 1 cannot reshape \[n, 2, 2, 3\] to \[n, -1, 5\]: .* a multiple of 5\./,
    (tf) => tf.layers.reshape({ targetShape: [-1, 5] }),
  ],
  'a wrong shape in a function names its layer and input': [
    /shape 7\. This is in layer 'own' \(Lambda\), whose input is \[n, 2, 2, 3\]/,
    own((tf, x) => tf.reshape(x, [7])),
  ],
  'a function that returns no tensor is refused': [
    /must return one tensor\. This is in layer 'own'/,
    own((_, x) => [x] as never),
  ],
  'a missing gradient names the operation and the layer': [
    /FlipLeftRight has no gradient: .* This is in layer 'own'/,
    own((tf, x) => tf.image.flipLeftRight(x)),
  ],
  'a missing second derivative names the penalty and the layer': [
    /a gradient penalty .* needs a second derivative, and LRNGrad has no gradient: .* This is in layer 'own'/,
    own((tf, x) => tf.localResponseNormalization(x)),
    penalty,
  ],
  'a missing gradient in a loss blames no layer': [
    /FlipLeftRight has no gradient: .*tf\.customGrad$/,
    same,
    (tf, net, x) => tf.image.flipLeftRight(net(x) as Tensor4D).mean(),
  ],
  'a hard-coded batch size gets a hint about shards': [
    /gets one shard of the batch, 4 of its 8 samples/,
    same,
    (tf, net, x) =>
      net(x)
        .mul(tf.ones([8, 2, 2, 3]))
        .mean(),
  ],
};

describe('errors in layers', () => {
  for (const [title, [message, last, loss]] of Object.entries(mistakes))
    test(title, () => assert.rejects(tryRecipe(last, loss), { code: 'recipe-invalid', message }));
});
