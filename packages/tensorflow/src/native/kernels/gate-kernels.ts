/**
 * Kernels for the gates of recurrent cells and for relu6, in fewer ops than TF.js needs. TF.js has no
 * such kernels; the worker's `networks/recurrent/activations.ts` and `networks/relu6.ts` call them.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { float32, replaceKernel, runOp } from './node-op.ts';

type Inputs = Readonly<Record<'x' | 'y' | 'dy', Tensor>>;

export function addGateKernels(tf: Tf): void {
  const add = (kernelName: string, op: string, operands: (inputs: Inputs) => Tensor[]): void =>
    replaceKernel(tf, kernelName, (backend, inputs: Inputs) =>
      tf.tidy(() => runOp(backend, op, operands(inputs), { T: float32 }) as Tensor),
    );
  add('SigmoidGrad', 'SigmoidGrad', ({ dy, y }) => [y, dy]);
  add('Relu6Grad', 'Relu6Grad', ({ dy, y }) => [dy, y]);
  // To saturate is to clip to the range from 0 to 1.
  add('Saturate', 'ClipByValue', ({ x }) => [x, tf.scalar(0), tf.scalar(1)]);
  add('SaturateGrad', 'Relu6Grad', ({ dy, y }) => [dy, tf.mul(y, 6)]);
}
