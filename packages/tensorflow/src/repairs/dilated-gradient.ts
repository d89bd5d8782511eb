/**
 * The gradient of a dilated convolution, which TF.js refuses to compute. A convolution with dilation
 * d is a plain one over each of the d x d interleaved subgrids of the padded input (Yu & Koltun
 * 2016). `spaceToBatchND` makes samples of these subgrids, so the plain gradient applies.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { along, type Sizes } from './pooling.ts';
import type { Gradient } from './replace-kernel.ts';

interface Convolution {
  readonly dilations?: Sizes | null;
  readonly pad: unknown;
  readonly dataFormat: string;
}

const undilated = { dilations: 1, pad: 'valid' };

/** How the input and the result of a convolution are cut. Undefined unless it is dilated. */
function findSubgrids(x: Tensor, filter: Tensor, attributes: object) {
  const { dilations, pad, dataFormat } = attributes as Convolution;
  const sides = x.shape.slice(1, -1);
  const block = sides.map((_, axis) => along(dilations ?? 1, axis));
  const isDilated = block.some((size) => size > 1);
  if (!isDilated || !dataFormat.endsWith('C') || (pad !== 'same' && pad !== 'valid'))
    return undefined;
  const totals = block.map((size, axis) => (pad === 'same' ? (filter.shape[axis]! - 1) * size : 0));
  // Subgrids must be of one size, so both tensors are filled up to a multiple of the dilation.
  const filling = block.map((size, axis) => (size - (sides[axis]! % size)) % size);
  return {
    block,
    ofInput: totals.map((all, axis) => [Math.floor(all / 2), Math.ceil(all / 2) + filling[axis]!]),
    ofResult: filling.map((size) => [0, size]),
  };
}

export function dilatedGradient(tf: Tf, plain: Gradient): Gradient['gradFunc'] {
  return (dy, saved, attributes) => {
    const [x, filter] = saved as [Tensor, Tensor];
    const subgrids = findSubgrids(x, filter, attributes);
    if (subgrids === undefined) return plain.gradFunc(dy, saved, attributes);
    const { block, ofInput, ofResult } = subgrids;
    const gradients = plain.gradFunc(
      tf.spaceToBatchND(dy as Tensor, block, ofResult),
      [tf.spaceToBatchND(x, block, ofInput), filter],
      { ...attributes, ...undilated },
    );
    return {
      x: () => tf.batchToSpaceND(gradients['x']!(), block, ofInput),
      filter: gradients['filter']!,
    };
  };
}

/** Computes `conv3d` itself in that way. Undefined unless it is dilated. */
export function convolveSubgrids(
  tf: Tf,
  { x, filter }: Readonly<Record<string, Tensor>>,
  attributes: object,
): Tensor | undefined {
  const subgrids = findSubgrids(x!, filter!, attributes);
  if (subgrids === undefined) return undefined;
  const { block, ofInput, ofResult } = subgrids;
  const inputs = { x: tf.spaceToBatchND(x!, block, ofInput), filter: filter! };
  const plain: Tensor = tf.engine().runKernel('Conv3D', inputs, { ...attributes, ...undilated });
  return tf.batchToSpaceND(plain, block, ofResult);
}
