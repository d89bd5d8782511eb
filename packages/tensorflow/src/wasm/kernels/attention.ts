/**
 * Causal attention and its gradient (`shared/assembly/attention.ts`) for `composed-layers.ts` in
 * the models. TF.js lacks them.
 */
import type { TensorInfo } from '@tensorflow/tfjs';
import type { Inputs, KernelTable } from './kernel-host.ts';

interface Attributes {
  readonly heads: number;
  /** The first position in the text for which attention is computed. Default: 0. */
  readonly start?: number;
}

/** Returns the sizes of attention for an input of shape [samples, length, 3 * heads * size]. */
function sizesOf({ shape }: TensorInfo, { heads }: Attributes) {
  const [samples, length, width] = shape as [number, number, number];
  const size = width / 3 / heads;
  return { samples, length, size, columns: Math.ceil(length / 8) * 8, scale: 1 / Math.sqrt(size) };
}

type GradientInputs = Inputs<'dy' | 'attentionWeights' | 'input'>;

export const attentionKernels: KernelTable = {
  // Returns the output, and the attention weights, which the gradient needs.
  CausalAttention(host, { input }: Inputs<'input'>, attributes: Attributes) {
    const { samples, length, size, columns, scale } = sizesOf(input, attributes);
    const { heads, start = 0 } = attributes;
    const results = [
      host.allocate([samples, length - start, heads * size]),
      host.allocate([samples, heads, length - start, columns]),
    ];
    const scratch = host.allocate([size, columns]);
    const [target, attentionWeights, source, free] = [...results, input, scratch].map(
      host.address,
    ) as [number, number, number, number];
    host.kernels.attend(
      target,
      attentionWeights,
      source,
      free,
      samples,
      length,
      heads,
      size,
      scale,
      start,
    );
    host.free(scratch);
    return results;
  },

  CausalAttentionGradient(
    host,
    { dy, attentionWeights, input }: GradientInputs,
    attributes: Attributes,
  ) {
    const { samples, length, size, columns, scale } = sizesOf(input, attributes);
    const result = host.allocate(input.shape);
    const scratch = host.allocate([size + length, columns]);
    const addresses = [result, dy, attentionWeights, input, scratch].map(host.address) as [
      number,
      number,
      number,
      number,
      number,
    ];
    host.kernels.attendGradient(...addresses, samples, length, attributes.heads, size, scale);
    host.free(scratch);
    return result;
  },
};
