/**
 * Kernels for the gates of recurrent cells and for relu6, in fewer ops than TF.js needs. TF.js has no
 * such kernels; the worker's `networks/recurrent/activations.ts` and `networks/relu6.ts` call them.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { float32, type KernelTable, runOp } from './node-op.ts';

type Inputs = Readonly<Record<'x' | 'y' | 'dy', Tensor>>;

const byOp =
  (op: string, operands: (inputs: Inputs, tf: Tf) => Tensor[]): KernelTable[string] =>
  ({ tf, node }, inputs: Inputs) =>
    tf.tidy(() => runOp(node, op, operands(inputs, tf), { T: float32 }) as Tensor);

export const gateKernels: KernelTable = {
  SigmoidGrad: byOp('SigmoidGrad', ({ dy, y }) => [y, dy]),
  Relu6Grad: byOp('Relu6Grad', ({ dy, y }) => [dy, y]),
  // To saturate is to clip to the range from 0 to 1.
  Saturate: byOp('ClipByValue', ({ x }, tf) => [x, tf.scalar(0), tf.scalar(1)]),
  SaturateGrad: byOp('Relu6Grad', ({ dy, y }, tf) => [dy, tf.mul(y, 6)]),
};
