import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import type { Tensor, Tf } from '@lockstep/shared';
import { findActivation } from './activations.ts';
import { gruCell, lstmCell, simpleCell } from './cells.ts';
import { scan } from './scan.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');
const [steps, batch, units] = [3, 2, 2];
const matrix = (rows: number, columns: number, seed: number): Tensor =>
  tf.randomUniform([rows, columns], -1, 1, 'float32', seed);

describe('scan', () => {
  for (const [name, createCell, stateCount] of [
    ['a simple cell', simpleCell, 1],
    ['an LSTM', lstmCell, 2],
    ['a GRU', gruCell, 1],
  ] as const)
    test(`${name} with recurrent dropout has the gradients of its unrolled steps`, () =>
      tf.tidy(() => {
        const [activation, gate] = ['tanh', 'sigmoid'].map((each) => findActivation(tf, each)!);
        const cell = createCell(tf, units, activation!, gate!);
        const { products } = cell;
        const dropout = tf.tensor([2, 0, 0, 2], [batch, units]);
        const inputs = [
          ...products.map((blocks, index) => matrix(steps * batch, blocks * units, 1 + index)),
          ...products.map((blocks, index) => matrix(units, blocks * units, 3 + index)),
          ...Array.from({ length: stateCount }, (_, index) => matrix(batch, units, 5 + index)),
        ];
        const partsOf = (all: Tensor[]) => ({
          projected: all.slice(0, products.length),
          kernels: all.slice(products.length, -stateCount),
          initialStates: all.slice(-stateCount),
        });
        const settings = { cell, steps, dropout, mask: undefined, returnsSequence: false };
        const scanned = (...all: Tensor[]) => scan(tf, { ...settings, ...partsOf(all) }).output;
        const unrolled = (...all: Tensor[]): Tensor => {
          const { projected, kernels, initialStates } = partsOf(all);
          let states = initialStates;
          for (let step = 0; step < steps; step += 1) {
            const rows = projected.map((each) => tf.slice(each, step * batch, batch));
            ({ states } = cell.forward(rows, kernels, states.with(0, tf.mul(states[0]!, dropout))));
          }
          return states[0]!;
        };
        const [found, expected] = [scanned, unrolled].map((output) => tf.grads(output)(inputs));
        for (const [index, gradient] of expected!.entries()) {
          const error = tf.max(tf.abs(tf.sub(found![index]!, gradient))).dataSync()[0]!;
          assert.ok(error < 1e-5, `the gradient of input ${index} is off by ${error}`);
        }
      }));
});
