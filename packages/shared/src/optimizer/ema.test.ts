import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inputRows, streams } from '../numbers/rng.ts';
import { createTrained } from './testing.ts';

const normals = (round: number): Float32Array =>
  inputRows({ shape: [37], distribution: 'normal' }, 5, streams.inputs, round, 0, 1);

describe('exponential moving average', () => {
  test('starts at the weights and follows the documented update formula', () => {
    const optimizer = createTrained(
      { kind: 'sgd', learningRate: 0.1, average: { decay: 0.9 } },
      normals(0),
    );
    const plain = createTrained({ kind: 'sgd', learningRate: 0.1 }, normals(0));
    const expected = normals(0);
    assert.deepEqual(optimizer.average, expected);
    for (let step = 1; step <= 5; step += 1) {
      optimizer.apply(normals(step));
      plain.apply(normals(step));
      assert.deepEqual(
        optimizer.weights,
        plain.weights,
        'the weights are those of a run without an average',
      );
      for (const [index, before] of expected.entries()) {
        const change = Math.fround(
          Math.fround(1 - 0.9) * Math.fround(plain.weights[index]! - before),
        );
        expected[index] = Math.fround(before + change);
      }
      assert.deepEqual(optimizer.average, expected);
    }
  });

  test('equals the weights with decay 0, up to rounding', () => {
    const optimizer = createTrained(
      { kind: 'adam', learningRate: 0.1, average: { decay: 0 } },
      normals(0),
    );
    optimizer.apply(normals(1));
    for (const [index, weight] of optimizer.weights.entries())
      assert.ok(Math.abs(optimizer.average![index]! - weight) < 1e-6);
  });

  test('warm-up raises the decay from 0.1 to its target', () => {
    const decayAt = (step: number): number => {
      const optimizer = createTrained(
        { kind: 'sgd', learningRate: 1, average: { decay: 0.99, warmup: true } },
        Float32Array.of(1),
      );
      optimizer.apply(Float32Array.of(1), { step });
      return Number(optimizer.average![0]!.toFixed(6));
    };
    assert.deepEqual([0, 8, 90, 890, 10_000].map(decayAt), [0.1, 0.5, 0.91, 0.99, 0.99]);
  });
});
