import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import { bucketsOf, type Tf } from '@lockstep/shared';
import type { PhaseInputs, Stages } from '@lockstep/tensorflow';
import { hasEqualBits, takeReference } from './equal-bits.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');

const gradient = Array.from({ length: 300 }, (_, index) => index);
const inputs: PhaseInputs = { weights: {}, inputs: {} };

function createStages(values: number[]): Stages {
  const order = bucketsOf(values.length).toReversed();
  const waiting = order.map(({ start, end }) => values.slice(start, end));
  const next = () => [tf.tensor1d(waiting.shift()!)];
  return { order, begin: () => ({ next, close() {} }), close() {} };
}

describe('hasEqualBits', () => {
  for (const sizes of [[300], [1, 299], [70, 5, 125, 100]])
    test(`compares every bucket with a gradient in tensors of sizes ${sizes.join(', ')}`, () => {
      const reference = takeReference(tf, () => {
        const [first, ...rest] = tf.split(tf.tensor1d(gradient), sizes);
        return { gradient: first!, rest, loss: tf.scalar(1), metrics: {} };
      })!;
      assert.ok(hasEqualBits(tf, createStages(gradient), inputs, reference));
      for (const index of [0, 70, 199, 299])
        assert.ok(!hasEqualBits(tf, createStages(gradient.with(index, -1)), inputs, reference));
    });
});
