/**
 * Gradients of swish and layer normalization in their closed forms, in half of the passes over
 * memory that differentiating each operation takes. TF.js has no such kernels;
 * `inference/composed-layers.ts` of the models calls them. Each function returns the function that
 * undoes it.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { float32, replaceKernel, runOp } from './node-op.ts';

/** The derivative of x s, where s = sigmoid(x), is s + x s (1 - s). */
export function addSwishGradient(tf: Tf): () => void {
  type Inputs = Readonly<Record<'dy' | 'x' | 'sigmoid', Tensor>>;
  return replaceKernel(tf, 'SwishGradient', (backend, { dy, x, sigmoid }: Inputs) =>
    tf.tidy(() => {
      const ofSigmoid = runOp(backend, 'SigmoidGrad', [sigmoid, x], { T: float32 }) as Tensor;
      return tf.mul(dy, tf.add(ofSigmoid, sigmoid));
    }),
  );
}

/** `normal` is (x - mean) * scale, and `scale` is 1 / sqrt(variance + epsilon). */
export function addNormalizationGradient(tf: Tf): () => void {
  type Inputs = Readonly<Record<'dy' | 'normal' | 'scale', Tensor>>;
  return replaceKernel(
    tf,
    'LayerNormalizationGradient',
    (_, { dy, normal, scale }: Inputs, { axis }: { readonly axis: number[] }) =>
      tf.tidy(() => {
        const alongNormal = tf.mul(normal, tf.mean(tf.mul(dy, normal), axis, true));
        return tf.mul(tf.sub(tf.sub(dy, alongNormal), tf.mean(dy, axis, true)), scale);
      }),
  );
}
