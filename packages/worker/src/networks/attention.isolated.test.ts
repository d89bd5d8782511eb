import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import { causalAttention, composeAttention } from '@lockstep/models';
import {
  type Computation,
  evaluate,
  normal,
  outcomeDifference,
  referenceTf,
} from '../../../tensorflow/src/backend/testing/evaluate.ts';
import { loadWasm } from '../../../tensorflow/src/wasm/wasm.ts';

const tf = await referenceTf();

/** With lengths and heads that fill the kernels' tiles, and others. */
const cases = [
  [2, 12, 2, 8],
  [1, 1, 1, 8],
  [3, 17, 3, 16],
  [2, 64, 4, 32],
  [2, 5, 2, 3],
] as const;

const attentionOf = (
  [samples, length, heads, size]: (typeof cases)[number],
  isOurs: boolean,
): Computation => {
  const layer = causalAttention(tf, { heads });
  if (isOurs) composeAttention(tf, layer);
  return {
    name: '',
    inputs: [[samples, length, 3 * heads * size]],
    compute: (_, x) => layer.apply(tf.mul(x, 2)) as Tensor,
  };
};

describe('fused attention', () => {
  test("matches the attention layer's output and gradient", async () => {
    const wanted = [];
    for (const each of cases) wanted.push(await evaluate(tf, attentionOf(each, false)));
    await loadWasm();
    for (const [index, each] of cases.entries()) {
      const difference = outcomeDifference(
        await evaluate(tf, attentionOf(each, true)),
        wanted[index]!,
      );
      assert.ok(difference < 1e-5, `[${each.join()}]: ${difference}`);
    }
  });

  test('leaks no tensors, and has no second derivative', () => {
    const layer = causalAttention(tf, { heads: 1 });
    composeAttention(tf, layer);
    const tensors = tf.memory().numTensors;
    const x = normal(tf, [1, 3, 24], 0);
    const slope = (at: Tensor): Tensor =>
      tf.sum(tf.grad((input) => tf.sum(layer.apply(input) as Tensor))(at));
    tf.tidy(() => void slope(x));
    assert.throws(() => tf.grad(slope)(x), /cannot be differentiated twice/);
    x.dispose();
    assert.equal(tf.memory().numTensors, tensors);
  });
});
