/**
 * The gradient of one parameter for each sample of a batch, in a form from which norms and a
 * weighted sum follow without computing the gradients themselves ("ghost clipping": Goodfellow
 * 2015, arXiv:1510.01799; Li et al. 2022, arXiv:2110.05679; Bu et al. 2023, arXiv:2210.00038).
 */
import type { Tensor, Tensor4D, Tf } from '@lockstep/shared';
import type { KernelCall } from '../sample-flow/watch-kernels.ts';

export type SampleGradients =
  /**
   * Of a matrix [p, q]: the product of `left` [n, t, p], transposed, and `right` [n, t, q], where t
   * counts a sample's tokens or pixels.
   */
  | { readonly left: Tensor; readonly right: Tensor }
  /** Of a table with so many `rows`: `right` [n, t, q] is added to the rows `ids` [n, t]. */
  | { readonly ids: Tensor; readonly rows: number; readonly right: Tensor }
  /** The gradients themselves, [n, elements]. */
  | { readonly whole: Tensor };

/** Computes gradients from the kernel's `other` input and the gradient `dy` of its result. */
export type GradientRule = (other: Tensor, dy: Tensor) => SampleGradients;

/**
 * The rule for a kernel whose input `slot` is a parameter; undefined if there is none. `count`: the
 * samples in the batch.
 */
export function ruleFor(
  tf: Tf,
  { name, inputs, attributes }: KernelCall,
  slot: string,
  count: number,
): GradientRule | undefined {
  const { shape } = inputs[slot]!;
  const bySample = (tensor: Tensor, width = tensor.shape.at(-1)!): Tensor =>
    tf.reshape(tensor, [count, -1, width]);
  switch (`${name} ${slot}`) {
    case 'BatchMatMul b':
      if (attributes['transposeA'] === true || shape.slice(0, -2).some((size) => size > 1))
        return undefined;
      return (x, dy) =>
        attributes['transposeB'] === true
          ? { left: bySample(dy), right: bySample(x) }
          : { left: bySample(x), right: bySample(dy) };
    case 'Conv2D filter':
      if (attributes['dataFormat'] !== 'NHWC') return undefined;
      return (x, dy) => ({
        left: bySample(patchesOf(tf, x as Tensor4D, shape, attributes)),
        right: bySample(dy),
      });
    case 'GatherV2 x':
      if (shape.length !== 2 || attributes['axis'] !== 0) return undefined;
      return (indices, dy) => ({
        ids: tf.reshape(indices, [count, -1]),
        rows: shape[0],
        right: bySample(dy, shape[1]),
      });
    case 'Add a':
    case 'Add b':
      return (_, dy) => ({ whole: unbroadcast(tf, dy, shape, count) });
    case 'Multiply a':
    case 'Multiply b':
      return (x, dy) => ({ whole: unbroadcast(tf, tf.mul(dy, x), shape, count) });
    default:
      return undefined;
  }
}

/**
 * Sums each sample's part of `dy` over the axes along which a parameter of this shape was
 * broadcast.
 */
function unbroadcast(tf: Tf, dy: Tensor, shape: readonly number[], count: number): Tensor {
  const first = shape.findIndex((size) => size > 1);
  const own = first < 0 ? [] : shape.slice(first);
  const blocks = tf.reshape(dy, [count, -1, ...dy.shape.slice(dy.rank - own.length)]);
  const axes = [1, ...own].flatMap((size, axis) =>
    size === 1 && blocks.shape[axis + 1]! > 1 ? [axis + 1] : [],
  );
  return tf.reshape(axes.length === 0 ? blocks : tf.sum(blocks, axes), [count, -1]);
}

/** Fewest channels with which gathering pixels is faster than a convolution that copies them. */
const gatheredChannels = 8;

/**
 * The pixels that a filter sees at each of its places (im2col): [n, ..., height * width *
 * channels].
 */
function patchesOf(
  tf: Tf,
  x: Tensor4D,
  filterShape: readonly number[],
  attributes: KernelCall['attributes'],
): Tensor {
  type Geometry = Parameters<Tf['backend_util']['computeConv2DInfo']>;
  const { strides, dilations, pad, dimRoundingMode } = attributes as Record<
    'strides' | 'dilations',
    Geometry[2]
  > & {
    pad: Geometry[4];
    dimRoundingMode: Geometry[5];
  };
  const [height, width, channels] = filterShape as Geometry[1];
  const patch = height * width * channels;
  if (channels < gatheredChannels)
    return tf.conv2d(
      x,
      tf.reshape<Tensor4D['rankType']>(tf.eye(patch), [height, width, channels, patch]),
      strides,
      pad,
      'NHWC',
      dilations,
      dimRoundingMode,
    );
  const info = tf.backend_util.computeConv2DInfo(
    x.shape,
    filterShape as Geometry[1],
    strides,
    dilations,
    pad,
    dimRoundingMode,
  );
  const { batchSize, inHeight, inWidth, outHeight, outWidth, padInfo } = info;
  // Padding is one more pixel, of zeros.
  const outside = inHeight * inWidth;
  const places = Int32Array.from({ length: outHeight * outWidth * height * width }, (_, index) => {
    const pixel = Math.floor(index / (height * width));
    const tap = index % (height * width);
    const row =
      Math.floor(pixel / outWidth) * info.strideHeight +
      Math.floor(tap / width) * info.dilationHeight -
      padInfo.top;
    const column =
      (pixel % outWidth) * info.strideWidth + (tap % width) * info.dilationWidth - padInfo.left;
    return row < 0 || row >= inHeight || column < 0 || column >= inWidth
      ? outside
      : row * inWidth + column;
  });
  const pixels = tf.reshape(x, [batchSize, outside, channels]);
  const padded = places.includes(outside)
    ? tf.concat([pixels, tf.zeros([batchSize, 1, channels])], 1)
    : pixels;
  return tf.reshape(tf.gather(padded, tf.tensor1d(places, 'int32'), 1), [batchSize, -1, patch]);
}

/** Adds up the gradients of all uses of a parameter, in the form that costs least. */
export function combined(tf: Tf, uses: readonly SampleGradients[]): SampleGradients {
  if (uses.length === 1 && 'ids' in uses[0]!) return uses[0];
  const forms = uses.map((use) =>
    'ids' in use ? { left: oneHot(tf, use.ids, use.rows), right: use.right } : use,
  );
  const products = forms.filter((form) => 'left' in form);
  const p = products[0]?.left.shape[2];
  const q = products[0]?.right.shape[2];
  const t = products.reduce((sum, { left }) => sum + left.shape[1]!, 0);
  const areAlike =
    products.length === forms.length && products.every(({ left }) => left.shape[2] === p);
  // Norms take t * t * (p + q) products, and the sum t * p * q more; whole gradients take those,
  // and three passes over their memory.
  if (areAlike && t * t * (p! + q!) < 16 * p! * q!) {
    const joined = (side: 'left' | 'right'): Tensor =>
      tf.concat(
        products.map((form) => form[side]),
        1,
      );
    return { left: joined('left'), right: joined('right') };
  }
  const wholes = forms.map((form) =>
    'left' in form
      ? tf.reshape(tf.matMul(form.left, form.right, true), [form.left.shape[0], -1])
      : form.whole,
  );
  return { whole: wholes.reduce((sum, each) => tf.add(sum, each)) };
}

function oneHot(tf: Tf, ids: Tensor, rows: number): Tensor {
  return tf.cast(tf.equal(tf.expandDims(ids, 2), tf.range(0, rows, 1, 'int32')), 'float32');
}

/**
 * The squared L2 norm of each sample's gradient, [n]. That of a product is the dot product of the
 * Gram matrices of its factors.
 */
export function squaredNorms(tf: Tf, gradients: SampleGradients): Tensor {
  if ('whole' in gradients) return tf.sum(tf.square(gradients.whole), 1);
  const gram = (x: Tensor): Tensor =>
    x.shape[1] === 1 ? tf.sum(tf.square(x), 2, true) : tf.matMul(x, x, false, true);
  const left =
    'ids' in gradients
      ? tf.cast(
          tf.equal(tf.expandDims(gradients.ids, 2), tf.expandDims(gradients.ids, 1)),
          'float32',
        )
      : gram(gradients.left);
  // Rounding may leave a sum below zero.
  return tf.abs(tf.sum(tf.mul(left, gram(gradients.right)), [1, 2]));
}

/** The sum of the samples' gradients, each times its factor of `factors` [n], as a flat tensor. */
export function weightedSum(tf: Tf, gradients: SampleGradients, factors: Tensor): Tensor {
  if ('whole' in gradients)
    return tf.matMul(tf.reshape(factors, [1, -1]), gradients.whole).flatten();
  const rowsOf = (x: Tensor): Tensor => tf.reshape(x, [-1, x.shape[2]!]);
  const right = rowsOf(tf.mul(gradients.right, tf.reshape(factors, [-1, 1, 1])));
  if ('left' in gradients) return tf.matMul(rowsOf(gradients.left), right, true).flatten();
  // The gradient of `gather`, which every backend has, with the same bits each time.
  const lookUp = (table: Tensor): Tensor => tf.gather(table, gradients.ids.flatten());
  return tf
    .grad(lookUp)(tf.zeros([gradients.rows, right.shape[1]!]), right)
    .flatten();
}
