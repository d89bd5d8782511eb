/** The operations of GANs under a gradient penalty, against finite differences. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { lambdaLayer } from '@lockstep/models';
import {
  type BackendName,
  LockstepError,
  type Tensor,
  type Tensor4D,
  type Tf,
} from '@lockstep/shared';
import { loadBackend } from '../../packages/tensorflow/src/load/load-backend.ts';
import { normal } from '../../packages/tensorflow/src/backend/testing/evaluate.ts';
import { useRepairs } from '../../packages/tensorflow/src/load/use-repairs.ts';
import type { LayerCase, Symbolic } from './layers/cases.ts';
import { penaltyTolerance, tryPenalty } from './layers/penalty.ts';

type Operation = (tf: Tf, x: Tensor4D) => Tensor;

const shape = [5, 6, 4];
const blur = (tf: Tf, multiplier: number): Tensor4D =>
  tf.reshape(tf.sin(tf.range(0, 36 * multiplier)), [3, 3, 4, multiplier]);

const operations: Readonly<Record<string, Operation>> = {
  'average pooling': (tf, x) => tf.avgPool(x, 2, 2, 'valid'),
  'padded average pooling': (tf, x) => tf.avgPool(x, 3, 2, 'same'),
  'max pooling': (tf, x) => tf.maxPool(x, 2, 2, 'valid'),
  'max pooling with padded windows that overlap': (tf, x) => tf.maxPool(x, [3, 2], [2, 1], 'same'),
  'max pooling of equal values': (tf, x) =>
    tf.maxPool(tf.image.resizeNearestNeighbor(x, [10, 12]), 3, 2, 'valid'),
  'a depthwise blur with strides': (tf, x) => tf.depthwiseConv2d(x, blur(tf, 2), 2, 'same'),
  'bilinear resizing': (tf, x) => tf.image.resizeBilinear(x, [7, 4]),
  'bilinear resizing with aligned corners': (tf, x) => tf.image.resizeBilinear(x, [8, 9], true),
  'bilinear resizing with half-pixel centres': (tf, x) =>
    tf.image.resizeBilinear(x, [10, 12], false, true),
  elu: (tf, x) => tf.elu(x),
  logSigmoid: (tf, x) => tf.logSigmoid(tf.mul(x, 2)),
  'pixel shuffle': (tf, x) => tf.depthToSpace(x, 2),
};
/** A GPU refuses the first derivative of this one. */
const onCpus: typeof operations = {
  'nearest resizing by a fraction': (tf, x) => tf.image.resizeNearestNeighbor(x, [7, 4]),
};

const caseOf = (operation: Operation): LayerCase => ({
  shape,
  apply: (tf, input) =>
    lambdaLayer(tf, (x: Tensor4D) => operation(tf, x), { name: 'it' }).apply(input) as Symbolic,
});

/** Declares the tests for one backend, which are skipped if it is not installed. */
export async function testPenalties(name: BackendName): Promise<void> {
  const backend = await loadBackend(name, undefined).then(
    (loaded) => loaded.backend,
    (error: unknown) => {
      if (error instanceof LockstepError && name !== 'wasm') return undefined;
      throw error;
    },
  );
  describe(
    `gradient penalties on ${name}`,
    { skip: backend === undefined && `${name} is not installed` },
    () => {
      for (const [what, operation] of Object.entries({
        ...operations,
        ...(name !== 'cuda' && onCpus),
      }))
        test(`the second derivative through ${what} agrees with finite differences`, async () => {
          const { error, reason } = await tryPenalty(backend!, caseOf(operation));
          assert.ok(error! <= penaltyTolerance, reason ?? `it differs by ${error}`);
        });

      test('the gradients of pixel shuffle and logSigmoid agree with finite differences', () => {
        const { tf } = backend!;
        useRepairs(tf);
        const byThree: Operation = (_, x) => tf.depthToSpace(tf.tile(x, [1, 1, 1, 9]), 3);
        for (const operation of [operations['pixel shuffle']!, byThree, operations['logSigmoid']!])
          tf.tidy(() => {
            const [x, direction] = [0, 1].map((stream) => normal(tf, [2, ...shape], stream)) as [
              Tensor,
              Tensor,
            ];
            const loss = (at: Tensor): Tensor => {
              const y = operation(tf, at as Tensor4D);
              return tf.sum(tf.mul(y, normal(tf, y.shape, 2)));
            };
            const slope = tf.sum(tf.mul(tf.grad(loss)(x), direction)).dataSync()[0]!;
            const [ahead, behind] = [0.01, -0.01].map(
              (step) => loss(tf.add(x, tf.mul(direction, step))).dataSync()[0]!,
            );
            const difference = (ahead! - behind!) / 0.02;
            assert.ok(Math.abs(slope - difference) < 0.01, `${slope}, not ${difference}`);
          });
      });
    },
  );
}
