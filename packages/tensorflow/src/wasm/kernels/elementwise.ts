/** Element-wise kernels on wasm: GELU, biases, leaky ReLU and signs. */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { LeakyReluAttrs } from '@tensorflow/tfjs';
import type { Inputs, KernelTable } from './kernel-host.ts';
import { replaceGradient } from '../../repairs/replace-kernel.ts';

export const elementwiseKernels: KernelTable = {
  // TF.js has no such kernels; `inference/composed-layers.ts` of the models calls them.
  Gelu(host, { x }: Inputs<'x'>) {
    const result = host.allocate(x.shape);
    host.kernels.gelu(host.address(result), host.address(x), elementCount(x.shape));
    return result;
  },
  GeluGradient(host, { x, dy }: Inputs<'x' | 'dy'>) {
    const result = host.allocate(x.shape);
    host.kernels.geluGradient(
      host.address(result),
      host.address(x),
      host.address(dy),
      elementCount(x.shape),
    );
    return result;
  },

  // XNNPACK makes a call for each row, which takes longer than adding a few channels.
  Add(host, { a, b }: Inputs<'a' | 'b'>) {
    const columns = elementCount(b.shape);
    const isBias =
      b.shape.length <= a.shape.length && b.shape.at(-1) === columns && a.shape.at(-1) === columns;
    if (
      !isBias ||
      columns === 0 ||
      columns % 4 !== 0 ||
      a.dtype !== 'float32' ||
      b.dtype !== 'float32'
    )
      return undefined;
    const result = host.allocate(a.shape);
    const rows = elementCount(a.shape) / columns;
    host.kernels.addBias(host.address(result), host.address(a), host.address(b), rows, columns);
    return result;
  },

  // Prelu with one slope for all channels is the same function, some 20 times faster. Only the sign
  // of zero may differ.
  LeakyRelu(host, { x }: Inputs<'x'>, { alpha }: LeakyReluAttrs) {
    if (x.dtype !== 'float32' || x.shape.includes(0)) return undefined;
    const slopes = host.allocate([x.shape.at(-1) ?? 1]);
    host.view(slopes).fill(alpha);
    const result = host.run('Prelu', { x, alpha: slopes });
    host.free(slopes);
    return result;
  },

  // TF.js's kernel gives 0 for all below 1.2e-7, as the elements of a gradient often are.
  Sign(host, { x }: Inputs<'x'>) {
    if (x.dtype !== 'float32') return undefined;
    const signs = host.view(x).map((value) => Math.sign(value) || 0);
    const result = host.allocate(x.shape);
    host.view(result).set(signs);
    return result;
  },
};

/**
 * TF.js's gradient chooses with Greater, which has no gradient itself; gradient penalties
 * differentiate twice.
 */
export function repairLeakyReluGradient(tf: Tf): void {
  replaceGradient(tf, {
    kernelName: 'LeakyRelu',
    inputsToSave: ['x'],
    gradFunc: (dy, [x], attributes) => ({
      x: () => tf.mul(dy as Tensor, tf.step(x!, (attributes as unknown as LeakyReluAttrs).alpha)),
    }),
  });
}
