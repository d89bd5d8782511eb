/**
 * Biases and products as the ops that Grappler knows. It fuses a convolution or a MatMul with the
 * BiasAdd and the activation after it, but neither an Add nor a BatchMatMulV2, which TF.js uses.
 * Each function returns the function that undoes it.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { BatchMatMulAttrs } from '@tensorflow/tfjs';
import { float32, replaceKernel, runOp } from './node-op.ts';

type Operands = { readonly a: Tensor; readonly b: Tensor };

const areFloats = ({ a, b }: Operands): boolean =>
  [a, b].every(({ dtype, size }) => dtype === 'float32' && size > 0);

/** Whether `b` has one number for each channel of `a`, and broadcasting leaves the shape of `a`. */
function isPerChannel({ a, b }: Operands): boolean {
  const channels = a.shape.at(-1);
  const hasChannels = b.shape.at(-1) === channels && b.size === channels;
  return areFloats({ a, b }) && a.rank > 1 && b.rank <= a.rank && hasChannels;
}

export function addBiases(tf: Tf): () => void {
  return replaceKernel(tf, 'Add', (backend, { a, b }: Operands) => {
    if (!isPerChannel({ a, b })) return undefined;
    return tf.tidy(() => {
      const bias = b.rank === 1 ? b : tf.reshape(b, [b.size]);
      return runOp(backend, 'BiasAdd', [a, bias], { T: float32 }) as Tensor;
    });
  });
}

/** Multiplies a batch of one pair of matrices as matrices. */
export function unbatchProducts(tf: Tf): () => void {
  return replaceKernel(
    tf,
    'BatchMatMul',
    (_, { a, b }: Operands, attributes: BatchMatMulAttrs, replaced) => {
      const isSingle = [a, b].every(({ shape }) => shape.length === 3 && shape[0] === 1);
      if (!isSingle || !areFloats({ a, b })) return undefined;
      return tf.tidy(() => {
        const matrices = { a: tf.reshape(a, a.shape.slice(1)), b: tf.reshape(b, b.shape.slice(1)) };
        const product = replaced(matrices, attributes) as Tensor;
        return tf.reshape(product, [1, ...product.shape]);
      });
    },
  );
}
