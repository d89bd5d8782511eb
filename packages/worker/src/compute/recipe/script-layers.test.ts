/** What models that were written for `model.fit` use: losses of layers, noise, ids as floats. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { defineRecipe, initialFlat, type Recipe, type Tensor, type Tf } from '@lockstep/shared';
import type { LocalCompute } from '../compute-interface.ts';
import { ready } from '../testing.ts';

type Layers = (tf: Tf) => unknown[];

/** The mean output of these layers and a dense one, for samples of three numbers. */
const recipeOf = (layers: Layers): Recipe =>
  defineRecipe({
    name: 'script',
    batchSize: 4,
    epochs: 1,
    data: { x: { shape: [3], dtype: 'float32' } },
    inputs: {},
    networks: {
      net: (tf) => {
        const first = tf.layers.inputLayer({ inputShape: [3] });
        const last = tf.layers.dense({ name: 'last', units: 1 });
        return tf.sequential({ layers: [first, ...(layers(tf) as (typeof last)[]), last] });
      },
    },
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['x'],
        loss: ({ tf, networks, x }) => ({ loss: tf.mean(networks.net(x)) }),
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['x'],
        metrics: ({ tf, networks, x }) => ({ mean: tf.mean(networks.net(x)) }),
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 1 } },
  });

const computeOf = (layers: Layers, shardCount = 1) =>
  ready({ recipe: recipeOf(layers), batchSize: 4, shardCount });
const samples = new Uint8Array(new Float32Array(12).fill(1).buffer);
const answerOf = (compute: LocalCompute, round = 0, shards = [0]) =>
  compute.gradient({ phase: 0, round, shards, samples });

const sampling =
  (draw: (tf: Tf, x: Tensor) => Tensor): Layers =>
  (tf) => {
    class Sample extends tf.layers.Layer {
      static readonly className = 'Sample';
      override call(inputs: Tensor | Tensor[]): Tensor {
        return draw(tf, [inputs].flat()[0]!);
      }
    }
    return [new Sample({})];
  };
const recurrent =
  (layer: (tf: Tf) => unknown): Layers =>
  (tf) => [tf.layers.repeatVector({ n: 2 }), layer(tf)];
const rates = { name: 'loop', units: 4, dropout: 0.4, recurrentDropout: 0.4 };

const noisy: Record<string, Layers> = {
  'tf.randomNormal in a layer': sampling((tf, x) => tf.add(x, tf.randomNormal(x.shape))),
  'tf.randomUniform in a layer': sampling((tf, x) => tf.add(x, tf.randomUniform(x.shape, -1, 1))),
  'tf.dropout in a layer': sampling((tf, x) => tf.dropout(x, 0.5)),
  'dropout in an LSTM': recurrent((tf) => tf.layers.lstm(rates)),
  'dropout in a bidirectional GRU': recurrent((tf) =>
    tf.layers.bidirectional({ name: 'both', layer: tf.layers.gru(rates) }),
  ),
  'dropout in a cell': recurrent((tf) =>
    tf.layers.rnn({ name: 'rnn', cell: tf.layers.simpleRNNCell(rates) }),
  ),
};

describe('layers of a fit script', () => {
  test("a layer's own loss counts in the loss and gradient", async () => {
    const gate =
      (hasLoss: boolean): Layers =>
      (tf) => {
        class Gate extends tf.layers.Layer {
          static readonly className = 'Gate';
          override build(): void {
            const gate = this.addWeight('gate', [3], 'float32', tf.initializers.ones());
            if (hasLoss) this.addLoss(() => tf.sum(gate.read()));
          }
          override call(inputs: Tensor | Tensor[]): Tensor {
            return tf.mul([inputs].flat()[0]!, this.weights[0]!.read());
          }
        }
        return [new Gate({ name: 'gate' })];
      };
    const plain = await answerOf(await computeOf(gate(false)));
    const own = await answerOf(await computeOf(gate(true)));
    assert.ok(Math.abs(own.outcomes[0]!.loss - plain.outcomes[0]!.loss - 3) < 1e-5);
    assert.ok(Math.abs(own.flats[0]![0]! - plain.flats[0]![0]! - 1) < 1e-5);
  });

  test('batch normalization follows the normalizesAsModelFit setting, not isFromScript', async () => {
    const recipe = recipeOf((tf) => [
      tf.layers.dense({ name: 'first', units: 2 }),
      tf.layers.batchNormalization({ name: 'frozen', trainable: false }),
    ]);
    const lossWith = async (fields: Partial<Recipe>): Promise<number> => {
      const compute = await ready({
        recipe: { ...recipe, ...fields },
        batchSize: 4,
        shardCount: 1,
      });
      const manifest = compute.manifests['net']!;
      compute.setWeights('net', 1, initialFlat(manifest, 1, 0), initialFlat(manifest.state!, 1, 0));
      return (await answerOf(compute)).outcomes[0]!.loss;
    };
    const withAverages = await lossWith({});
    assert.ok(Math.abs(withAverages) > 0.01);
    assert.equal(await lossWith({ isFromScript: true }), withAverages);
    // The samples are equal, so the batch's statistics normalize them to zero.
    assert.ok(Math.abs(await lossWith({ normalizesAsModelFit: true })) < 1e-5);
  });

  for (const [name, layers] of Object.entries(noisy))
    test(`${name}: the noise depends on the round and the position alone`, async () => {
      const whole = await computeOf(layers);
      const [first] = (await answerOf(whole)).flats;
      assert.notDeepEqual((await answerOf(whole, 1)).flats[0], first);
      assert.deepEqual((await answerOf(whole)).flats[0], first);
      const halves = await computeOf(layers, 2);
      const [cut] = (await answerOf(halves, 0, [0, 1])).flats;
      await halves.fingerprint(({ reason }) => assert.fail(reason));
      for (const [index, value] of cut!.entries())
        assert.ok(Math.abs(value - first![index]!) < 1e-5);
      const tensors = whole.tensorCount();
      // It also evaluates twice, and throws if the results differ.
      await whole.fingerprint();
      assert.equal(whole.tensorCount(), tensors);
    });

  test('noise that all samples share depends on the round alone', async () => {
    const compute = await computeOf(sampling((tf, x) => tf.add(x, tf.randomNormal([3]))));
    const [first] = (await answerOf(compute)).flats;
    assert.notDeepEqual((await answerOf(compute, 1)).flats[0], first);
    assert.deepEqual((await answerOf(compute)).flats[0], first);
  });

  test('an embedding on a float32 field passes the startup fingerprint check', async () => {
    const compute = await computeOf((tf) => [
      tf.layers.embedding({ name: 'words', inputDim: 2, outputDim: 2 }),
      tf.layers.flatten(),
    ]);
    assert.match(await compute.fingerprint(), /^[0-9a-f]{64}$/);
  });
});
