/**
 * The order of additions decides the bits: that of the shared axis, one product after the other, as
 * in TF.js's own kernels.
 */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { before, describe, it } from 'node:test';
import type { Tensor, Tf } from '@lockstep/shared';
import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs';
import fc from 'fast-check';
import { normal } from '../../backend/testing/evaluate.ts';
import { loadWasm } from '../wasm.ts';

let tf: Tf;
/** As TF.js has it, before any repair. */
let stock: KernelFunc;
before(async () => {
  const require = createRequire(import.meta.url);
  require('@tensorflow/tfjs-backend-wasm');
  stock = (require('@tensorflow/tfjs') as Tf).getKernel('_FusedMatMul', 'wasm').kernelFunc;
  ({ tf } = await loadWasm());
});

/** op(A) op(B) + start, rounded after each multiplication and each addition. */
function inOrder(
  a: Tensor,
  b: Tensor,
  transposeA: boolean,
  transposeB: boolean,
  start?: Tensor,
): Float32Array {
  const left = transposeA ? tf.transpose(a) : a;
  const right = transposeB ? tf.transpose(b) : b;
  const [rows, depth] = left.shape as [number, number];
  const columns = right.shape[1]!;
  const factors = left.dataSync();
  const others = right.dataSync();
  const bias = start?.dataSync();
  return Float32Array.from({ length: rows * columns }, (_, element) => {
    const row = Math.floor(element / columns);
    const column = element % columns;
    let sum = bias?.[column] ?? 0;
    for (let k = 0; k < depth; k += 1)
      sum = Math.fround(
        sum + Math.fround(factors[row * depth + k]! * others[k * columns + column]!),
      );
    return sum;
  });
}

describe('matrix product on wasm', () => {
  it('accumulates along the inner axis in order, for any shape', () => {
    // Beyond what is packed at a time: 256 of the shared axis, 128 rows, 64 columns.
    const length = fc.oneof(fc.integer({ min: 1, max: 20 }), fc.integer({ min: 1, max: 140 }));
    const depth = fc.oneof(length, fc.integer({ min: 250, max: 530 }));
    fc.assert(
      fc.property(
        length,
        depth,
        length,
        fc.boolean(),
        fc.boolean(),
        (rows, shared, columns, transposeA, transposeB) => {
          tf.tidy(() => {
            const a = normal(tf, transposeA ? [shared, rows] : [rows, shared], 0);
            const b = normal(tf, transposeB ? [columns, shared] : [shared, columns], 1);
            assert.deepEqual(
              tf.matMul(a, b, transposeA, transposeB).dataSync(),
              inOrder(a, b, transposeA, transposeB),
            );
          });
        },
      ),
      { numRuns: 60 },
    );
  });

  it("starts from a dense layer's bias, bit-identical to TF.js's kernel", () => {
    for (const [rows, shared, columns] of [
      [1, 9, 40],
      [7, 300, 1],
      [13, 48, 10],
      [130, 257, 66],
    ] as const) {
      for (const activation of ['linear', 'relu', 'relu6', 'sigmoid', 'elu'] as const) {
        tf.tidy(() => {
          const a = normal(tf, [1, rows, shared], 0);
          const b = normal(tf, [1, shared, columns], 1);
          const bias = normal(tf, [columns], 2);
          const attrs = { transposeA: false, transposeB: false, activation, leakyreluAlpha: 0 };
          const theirs = tf
            .engine()
            .makeTensorFromTensorInfo(
              stock({ inputs: { a, b, bias }, backend: tf.backend(), attrs }) as TensorInfo,
            );
          const ours = tf.fused.matMul({ a, b, bias, activation });
          assert.deepEqual(
            ours.dataSync(),
            theirs.dataSync(),
            `${rows} x ${shared} x ${columns}, ${activation}`,
          );
          if (activation === 'linear')
            assert.deepEqual(
              ours.dataSync(),
              inOrder(a.reshape([rows, shared]), b.reshape([shared, columns]), false, false, bias),
            );
        });
      }
    }
  });
});
