import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { atOnce } from '../numbers/chunked.ts';
import { elementCount } from '../numbers/shape.ts';
import type { Constraint, Layout } from '../numbers/tensor/manifest.ts';
import * as tf from '@tensorflow/tfjs';
import { constrain } from './constraints.ts';

const initializer = { kind: 'constant', value: 0 } as const;

/** Behind another parameter, which has none. */
function constrained(
  weights: Float32Array,
  shape: readonly number[],
  constraint: Constraint,
): Float32Array {
  const parameters = [
    { name: 'first', shape: [2], offset: 0, initializer },
    { name: 'second', shape, offset: 2, initializer, constraint },
  ];
  const layout: Layout = { parameters, length: 2 + elementCount(shape) };
  const flat = Float32Array.of(-7, 7, ...weights);
  atOnce(constrain(layout, flat));
  assert.deepEqual([...flat.subarray(0, 2)], [-7, 7]);
  return flat.slice(2);
}

describe('weight constraints', () => {
  for (const [name, own, theirs] of [
    ['non-negative', { kind: 'non-negative' }, () => tf.constraints.nonNeg()],
    [
      'unit norm',
      { kind: 'norm', min: 1, max: 1, rate: 1 },
      (axis: number) => tf.constraints.unitNorm({ axis }),
    ],
    [
      'largest norm',
      { kind: 'norm', min: 0, max: 1.5, rate: 1 },
      (axis: number) => tf.constraints.maxNorm({ maxValue: 1.5, axis }),
    ],
    [
      'norms within bounds, by half',
      { kind: 'norm', min: 1, max: 1.5, rate: 0.5 },
      (axis: number) => tf.constraints.minMaxNorm({ minValue: 1, maxValue: 1.5, rate: 0.5, axis }),
    ],
  ] as const) {
    test(`${name} matches TF.js along every axis`, async () => {
      await tf.setBackend('cpu');
      const shape = [3, 4, 2];
      const weights = Float32Array.from(
        { length: elementCount(shape) },
        (_, index) => Math.sin(index * index) * (1 + (index % 3)),
      );
      for (const axis of shape.keys()) {
        const found = constrained(weights, shape, own.kind === 'norm' ? { ...own, axis } : own);
        const wanted = theirs(axis).apply(tf.tensor(weights, shape)).dataSync();
        for (const [index, value] of found.entries())
          assert.ok(
            Math.abs(value - wanted[index]!) < 1e-6,
            `${index}: ${value}, ${wanted[index]}`,
          );
      }
    });
  }
});
