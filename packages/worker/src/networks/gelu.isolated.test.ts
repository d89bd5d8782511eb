import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import { composeGelu } from '@lockstep/models';
import {
  evaluate,
  outcomeDifference,
  referenceTf,
} from '../../../tensorflow/src/backend/testing/evaluate.ts';
import { loadWasm } from '../../../tensorflow/src/wasm/wasm.ts';

const tf = await referenceTf();
const plain = tf.layers.activation({ activation: 'gelu_new' });
const ours = tf.layers.activation({ activation: 'gelu_new' });
composeGelu(tf, ours);
/** Normal numbers, and some far from 0. */
const through = (layer: typeof plain) => ({
  name: 'gelu',
  inputs: [[7, 9]],
  compute: (_: object, x: Tensor) => layer.apply(tf.mul(x, 4)) as Tensor,
});

describe('GELU', () => {
  test('matches TF.js in value and gradient', async () => {
    const wanted = await evaluate(tf, through(plain));
    assert.ok(outcomeDifference(await evaluate(tf, through(ours)), wanted) < 1e-5);
    await loadWasm();
    assert.ok(outcomeDifference(await evaluate(tf, through(ours)), wanted) < 1e-5);
  });

  test('can be differentiated twice', () => {
    const slopeAt = (x: Tensor): Tensor =>
      tf.grad((input) => tf.sum(ours.apply(input) as Tensor))(x);
    const [second] = tf
      .grad((x) => tf.sum(slopeAt(x)))(tf.tensor1d([0.5]))
      .dataSync();
    const [above, below] = slopeAt(tf.tensor1d([0.51, 0.49])).dataSync();
    assert.ok(Math.abs(second! - (above! - below!) / 0.02) < 1e-3);
  });
});
