import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import { loadBackend, useRepairs } from '../../packages/tensorflow/src/index.ts';
import { addedGradientTests, highRankTests } from './added-gradients.ts';
import { drawnGradientTests } from './drawn-gradients.ts';

const { backend: jit } = await loadBackend('jit', undefined);
const { backend: wasm } = await loadBackend('wasm', undefined);
const { tf } = jit;
useRepairs(tf);

for (const backend of [jit, wasm])
  describe(`added gradients on ${backend.name}`, () => {
    for (const [title, run] of [...addedGradientTests, ...highRankTests, ...drawnGradientTests])
      test(title, () => run(backend));
  });

describe('composed operations', () => {
  test('a complex tensor has its values, and is freed as any other', () => {
    const [real, imaginary] = [tf.tensor([1, 2]), tf.tensor([3, 4])];
    const before = tf.memory();
    const square = tf.tidy(() => {
      const z = tf.complex(real, imaginary);
      return tf.mul(z, z);
    });
    assert.deepEqual([square.shape, [...square.dataSync()]], [[2], [-8, 6, -12, 16]]);
    square.dispose();
    assert.deepEqual(tf.memory(), before);
  });

  const refused: readonly (readonly [() => Tensor, RegExp])[] = [
    [() => tf.einsum('ij,jk->ik', tf.eye(2), tf.eye(3)), /axis 'j' has the sizes 2 and 3/],
    [() => tf.einsum('ijk->i', tf.eye(2)), /'ijk->i' does not fit tensors of the shapes \[2, 2\]/],
    [() => tf.einsum('ii->i', tf.eye(2)), /'Einsum' not registered for this backend/],
    [() => tf.spectral.rfft(tf.ones([2 * 4099])), /prime factor 4099.* pad the signal/],
    [() => tf.exp(tf.complex(1, 2)), /^Exp does not take complex numbers/],
    [() => tf.dilation2d(tf.ones([2, 2, 1]) as never, [[[1]]], 1, 'same'), /on this backend: use/],
  ];
  test('refusals say what is wrong, and name no backend that the user may not be on', () => {
    for (const [compute, message] of refused) assert.throws(() => tf.tidy(compute), { message });
  });
});
