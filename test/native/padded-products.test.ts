/**
 * Products that compiled phases pad with zeros
 * (packages/tensorflow/src/native/padded-products.ts) have the bits of those they replace.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import type { Backend, PhaseFunction } from '../../packages/tensorflow/src/backend/backend.ts';
import { tfjsNodeBackend } from '../../packages/tensorflow/src/native/graph/backend.ts';
import { nodeBackendOf } from '../../packages/tensorflow/src/native/graph/tfjs-node.ts';
import { trace } from '../../packages/tensorflow/src/native/graph/trace.ts';
import {
  gainsFromPadding,
  withPaddedProducts,
} from '../../packages/tensorflow/src/native/padded-products.ts';
import { loadNative } from '../support/tensorflow.ts';

/** Sizes of dense layers: rows, inputs, units. */
const layers = [
  [64, 70, 512],
  [128, 784, 512],
  [33, 2000, 1024],
  [300, 129, 1024],
  [500, 300, 512],
] as const;

describe('padded matrix products', () => {
  test('are bit-identical to unpadded ones', async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    if (!gainsFromPadding())
      return t.skip('this processor has AVX-512, or no AVX2: no product is padded');
    const plain = tfjsNodeBackend('tensorflow', '', tf);
    const numbers = (height: number, width: number): Tensor =>
      tf.sin(tf.reshape(tf.range(0, height * width), [height, width]));
    const dense: PhaseFunction = ({ weights, inputs }) => {
      const output = (kernel: Tensor): Tensor =>
        tf.relu(tf.fused.matMul({ a: inputs['x']!, b: kernel }));
      const kernel = weights['net']![0]!;
      const gradient = tf.grad(output)(kernel);
      return {
        gradient: tf.concat([tf.reshape(output(kernel), [-1]), tf.reshape(gradient, [-1])]),
        loss: tf.scalar(0),
        metrics: {},
      };
    };
    for (const [rows, inputs, units] of layers) {
      const tensors = {
        weights: { net: [numbers(inputs, units)] },
        inputs: { x: numbers(rows, inputs) },
      };
      const bitsOn = (backend: Backend): Buffer => {
        const compiled = backend.compile(dense);
        const gradient = tf.tidy(() => compiled(tensors).gradient.dataSync<'float32'>());
        compiled.close?.();
        return Buffer.from(gradient.buffer);
      };
      assert.ok(
        bitsOn(withPaddedProducts(plain)).equals(bitsOn(plain)),
        `${rows} x ${inputs} x ${units}`,
      );
    }
  });

  test('apply only to wide rows in compiled phases, and not in bfloat16', async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    const product: PhaseFunction = ({ weights, inputs }) => ({
      gradient: tf.matMul(inputs['x']!, weights['net']![0]!),
      loss: tf.scalar(0),
      metrics: {},
    });
    // Compiles by running, so that the operations can be seen.
    const running: Backend = {
      name: 'tensorflow',
      device: '',
      tf,
      compile: (eager) => eager,
      withPrecision: () => running,
    };
    const isPadded = (backend: Backend, rows: number, units: number): boolean => {
      const x = tf.ones([rows, 8]);
      const kernel = tf.ones([8, units]);
      const phase = backend.compile(product);
      const { nodes } = trace(nodeBackendOf(tf), [x, kernel], () => [
        phase({ weights: { net: [kernel] }, inputs: { x } }).gradient,
      ]);
      return nodes.some(({ op }) => op === 'ConcatV2');
    };
    const padding = withPaddedProducts(running);
    assert.equal(isPadded(padding, 64, 512), true);
    assert.equal(isPadded(padding.withPrecision!('tf32'), 64, 512), true);
    assert.equal(isPadded(padding.withPrecision!('bf16'), 64, 512), false);
    assert.equal(isPadded(running, 64, 512), false);
    for (const [rows, units] of [
      [64, 500],
      [16, 512],
      [1000, 512],
    ] as const)
      assert.equal(isPadded(padding, rows, units), false, `${rows} x ${units}`);
  });
});
