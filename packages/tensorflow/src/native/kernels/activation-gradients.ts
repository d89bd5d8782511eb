/**
 * Gradients of ReLU, leaky ReLU and tanh as one op each, where TF.js composes them: ReLU's from
 * seven ops. The values are TF.js's, except for the sign of zero, where TF.js multiplies a negative
 * gradient by 0, and the last bit of tanh's gradient.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { backendName, float32, replaceNodeKernels, runOp } from './node-op.ts';
import { replaceGradient } from '../../repairs/replace-kernel.ts';

/**
 * Activation functions whose gradients are computed by one op each. `saved`: TF.js saves the
 * activation's input x, or its output y.
 */
const activations = [
  { kernelName: 'Relu', saved: 'x' },
  { kernelName: 'LeakyRelu', saved: 'x' },
  { kernelName: 'Tanh', saved: 'y' },
] as const;

type Attributes = Parameters<ReturnType<Tf['getGradient']>['gradFunc']>[2];

export function tuneActivationGradients(tf: Tf): void {
  for (const { kernelName, saved } of activations) {
    const op = `${kernelName}Grad`;
    const run = (dy: Tensor, value: Tensor, attributes: Attributes): Tensor =>
      tf.engine().runKernel(op, { dy, value }, attributes);
    type Inputs = { readonly dy: Tensor; readonly value: Tensor };
    replaceNodeKernels(tf, {
      [op]({ node }, { dy, value }: Inputs, { alpha }: { readonly alpha?: number }) {
        const slope = alpha === undefined ? {} : { alpha: ['TF_ATTR_FLOAT', alpha] as const };
        return runOp(node, op, saved === 'x' ? [dy, value] : [value, dy], {
          T: float32,
          ...slope,
        });
      },
    });
    // Gradient penalties differentiate an activation twice.
    replaceGradient(tf, {
      kernelName: op,
      inputsToSave: ['dy', 'value'],
      gradFunc: (dz, [dy, value], attributes) => ({
        dy: () => run(dz as Tensor, value!, attributes),
        // The gradient is dy * (1 - y^2) for tanh. For the others it is constant on either side of 0.
        value: () =>
          saved === 'y'
            ? tf.mul(tf.mul(dz as Tensor, dy!), tf.mul(value!, -2))
            : tf.zerosLike(value!),
      }),
    });
    // TF.js has one table of gradients for all backends.
    const stock = tf.getGradient(kernelName);
    replaceGradient(tf, {
      ...stock,
      gradFunc: (dy, values, attributes) =>
        tf.getBackend() === backendName && values[0]!.dtype === 'float32'
          ? { x: () => run(dy as Tensor, values[0]!, attributes) }
          : stock.gradFunc(dy, values, attributes),
    });
  }
}
