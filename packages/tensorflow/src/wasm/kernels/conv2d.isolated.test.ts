import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { before, describe, test } from 'node:test';
import type { Tf } from '@lockstep/shared';
import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';
import fc from 'fast-check';
import { normal } from '../../backend/testing/evaluate.ts';
import { loadWasm } from '../wasm.ts';

let tf: Tf;
/** As TF.js has it, before any repair. */
let stock: KernelFunc;
before(async () => {
  const require = createRequire(import.meta.url);
  require('@tensorflow/tfjs-backend-wasm');
  stock = (require('@tensorflow/tfjs') as Tf).getKernel('Conv2D', 'wasm').kernelFunc;
  ({ tf } = await loadWasm());
});

describe('Conv2D on wasm', () => {
  test("is bit-identical to TF.js's kernel for any geometry, without leaks", () => {
    const backend = tf.backend() as BackendWasm;
    // A dilated filter of 4 covers 7: for a result of no pixels, the kernel of TF.js writes beyond
    // its memory.
    const size = fc.integer({ min: 7, max: 13 });
    const step = fc.integer({ min: 1, max: 2 });
    const channels = fc.integer({ min: 1, max: 20 });
    fc.assert(
      fc.property(
        fc.record({
          batch: fc.integer({ min: 1, max: 3 }),
          height: size,
          width: size,
          from: channels,
          to: channels,
        }),
        fc.record({
          filter: fc.tuple(fc.integer({ min: 2, max: 4 }), fc.integer({ min: 2, max: 4 })),
          stride: step,
          dilation: step,
        }),
        fc.constantFrom('same', 'valid', 1),
        ({ batch, height, width, from, to }, { filter, stride, dilation }, pad) => {
          if (stride > 1 && dilation > 1) return;
          const before = [tf.memory().numTensors, backend.numDataIds()];
          tf.tidy(() => {
            const x = normal(tf, [batch, height, width, from], 0);
            const weights = normal(tf, [...filter, from, to], 1);
            const inputs = { x, filter: weights };
            const pads =
              typeof pad === 'number'
                ? [
                    [0, 0],
                    [pad, pad],
                    [pad, pad],
                    [0, 0],
                  ]
                : pad;
            const attrs = { strides: stride, dilations: dilation, pad: pads, dataFormat: 'NHWC' };
            const theirs = tf
              .engine()
              .makeTensorFromTensorInfo(stock({ inputs, backend, attrs }) as TensorInfo);
            const ours = tf.engine().runKernel('Conv2D', inputs, attrs) as typeof theirs;
            assert.deepEqual(ours.shape, theirs.shape);
            assert.deepEqual(ours.dataSync(), theirs.dataSync());
          });
          assert.deepEqual([tf.memory().numTensors, backend.numDataIds()], before);
        },
      ),
      { numRuns: 100 },
    );
  });
});
