import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { LayersModel } from '@lockstep/shared';
import { loadWasm } from '../../packages/tensorflow/src/wasm/wasm.ts';
import { compareWithTfjs, randomRecurrentModel } from './random-recurrent.ts';

const { tf } = await loadWasm();
const options = { name: 'layer', units: 3 };
const inputShape = [30, 2];
const compare = (create: () => LayersModel['layers'][number], hasPenalty = false) =>
  compareWithTfjs(tf, String(create), () => tf.sequential({ layers: [create()] }), hasPenalty);

describe('recurrent layers', () => {
  test('random layers have the outputs and gradients of TF.js', async () => {
    for (let seed = 0; seed < 48; seed += 1)
      await compareWithTfjs(tf, `seed ${seed}`, () => randomRecurrentModel(tf, seed));
  });

  test('time steps are not differentiated one by one', async () => {
    for (const create of [
      () => tf.layers.lstm({ ...options, inputShape }),
      () => tf.layers.bidirectional({ name: 'both', inputShape, layer: tf.layers.gru(options) }),
      () => tf.layers.rnn({ name: 'stack', inputShape, cell: [tf.layers.simpleRNNCell(options)] }),
      () =>
        tf.layers.timeDistributed({ name: 'each', inputShape, layer: tf.layers.dense(options) }),
    ]) {
      const { stock, own } = await compare(create);
      assert.ok(own < stock / 3, `${own} of ${stock} operations: ${String(create)}`);
    }
  });

  test("other activations, and a cell of one's own, compute as in TF.js", async () => {
    function createHalving() {
      const cell = tf.layers.lstmCell(options);
      const call = cell.call.bind(cell);
      cell.call = (inputs, kwargs) => [call(inputs, kwargs)].flat().map((x) => tf.mul(x, 0.5));
      return tf.layers.rnn({ name: 'own', inputShape, cell });
    }
    for (const create of [
      createHalving,
      () => tf.layers.gru({ ...options, inputShape, activation: 'softsign' }),
    ]) {
      const { stock, own } = await compare(create);
      assert.equal(own, stock);
    }
  });

  test('a gradient penalty gets the second derivative', async () => {
    await compare(() => tf.layers.lstm({ ...options, inputShape: [3, 2] }), true);
  });
});
