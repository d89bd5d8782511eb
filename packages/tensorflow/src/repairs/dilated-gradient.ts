/** The gradient of a dilated convolution, which TF.js refuses to compute. */
import type { Tensor, Tf } from '@lockstep/shared';

type Gradient = ReturnType<Tf['getGradient']>;

interface Convolution {
  readonly dilations: number | readonly [number, number];
  readonly pad: unknown;
  readonly dataFormat: string;
}

/**
 * A convolution with dilation d is a plain one over each of the d x d interleaved subgrids of the
 * padded input (Yu & Koltun 2016). `spaceToBatchND` makes samples of these subgrids, so the plain
 * gradient applies.
 */
export function dilatedGradient(tf: Tf, plain: Gradient): Gradient['gradFunc'] {
  return (dy, saved, attributes) => {
    const { dilations, pad, dataFormat } = attributes as unknown as Convolution;
    const block = typeof dilations === 'number' ? [dilations, dilations] : [...dilations];
    const isDilated = block.some((size) => size > 1);
    if (!isDilated || dataFormat !== 'NHWC' || (pad !== 'same' && pad !== 'valid'))
      return plain.gradFunc(dy, saved, attributes);
    const [x, filter] = saved as [Tensor, Tensor];
    const output = dy as Tensor;
    // Subgrids must be of one size, so both tensors are filled up to a multiple of the dilation.
    const filling = block.map((size, axis) => (size - (output.shape[axis + 1]! % size)) % size);
    const paddings = block.map((size, axis) => {
      const total = pad === 'same' ? (filter.shape[axis]! - 1) * size : 0;
      return [Math.floor(total / 2), Math.ceil(total / 2) + filling[axis]!];
    });
    const outputPaddings = filling.map((size) => [0, size]);
    const gradients = plain.gradFunc(
      tf.spaceToBatchND(output, block, outputPaddings),
      [tf.spaceToBatchND(x, block, paddings), filter],
      { ...attributes, dilations: 1, pad: 'valid' },
    );
    return {
      x: () => tf.batchToSpaceND(gradients['x']!(), block, paddings),
      filter: gradients['filter']!,
    };
  };
}
