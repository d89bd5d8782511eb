/**
 * Rows of tables on wasm, for float32: looking them up, and sums over rows or pixels, as gradients
 * have them.
 */
import { elementCount } from '@lockstep/shared';
import type {
  GatherV2Attrs,
  OneHotAttrs,
  SumAttrs,
  UnsortedSegmentSumAttrs,
} from '@tensorflow/tfjs';
import type { Inputs, KernelTable } from './kernel-host.ts';

/** How many numbers `kernels.add`, which adds one array to another, takes at a time. */
const lanes = 8;

export const rowKernels: KernelTable = {
  /** Copies whole rows, where TF.js computes the source of each number. */
  GatherV2(host, { x, indices }: Inputs<'x' | 'indices'>, { axis, batchDims }: GatherV2Attrs) {
    const [count = 0, ...rowShape] = x.shape;
    const isInside = (index: number): boolean => index >= 0 && index < count;
    // TF.js reports a wrong index.
    if (
      x.dtype !== 'float32' ||
      axis !== 0 ||
      batchDims !== 0 ||
      !host.view(indices).every(isInside)
    )
      return undefined;
    const result = host.allocate([...indices.shape, ...rowShape]);
    const length = elementCount(rowShape);
    const rows = host.view(result);
    const table = host.view(x);
    host
      .view(indices)
      .forEach((index, row) =>
        rows.set(table.subarray(index * length, (index + 1) * length), row * length),
      );
    return result;
  },

  /** TF.js lacks it. Rows of one segment are added in their order. */
  UnsortedSegmentSum(
    host,
    { x, segmentIds }: Inputs<'x' | 'segmentIds'>,
    { numSegments }: UnsortedSegmentSumAttrs,
  ) {
    if (x.dtype !== 'float32')
      throw new Error(`UnsortedSegmentSum supports only float32 on wasm, not ${x.dtype}`);
    const rowShape = x.shape.slice(segmentIds.shape.length);
    const result = host.allocate([numSegments, ...rowShape]);
    const sums = host.view(result).fill(0);
    const rows = host.view(x);
    const length = elementCount(rowShape);
    host.view(segmentIds).forEach((segment, row) => {
      if (segment >= numSegments)
        throw new Error(
          `UnsortedSegmentSum: segment id ${segment} is out of range [0, ${numSegments})`,
        );
      // TensorFlow leaves out rows with a negative segment.
      if (segment < 0) return;
      for (let column = 0; column < length; column += 1)
        sums[segment * length + column]! += rows[row * length + column]!;
    });
    return result;
  },

  /** Writes one-hot rows in float32. TF.js writes integers, whose bits are not those of 1 and 0. */
  OneHot(host, { indices }: Inputs<'indices'>, { dtype, depth, onValue, offValue }: OneHotAttrs) {
    if (dtype !== 'float32') return undefined;
    const result = host.allocate([...indices.shape, depth]);
    const rows = host.view(result).fill(offValue);
    host.view(indices).forEach((index, row) => {
      if (index >= 0 && index < depth) rows[row * depth + index] = onValue;
    });
    return result;
  },

  /**
   * Sums over the first axes by adding rows to each other, where TF.js transposes first. The
   * additions are the same.
   */
  Sum(host, { x }: Inputs<'x'>, { axis, keepDims }: SumAttrs) {
    const axes = [axis].flat();
    const rowShape = x.shape.slice(axes.length);
    const length = elementCount(rowShape);
    const isOverFirst =
      axes.length > 0 && rowShape.length > 0 && axes.every((each, index) => each === index);
    if (x.dtype !== 'float32' || !isOverFirst || length % lanes !== 0) return undefined;
    const result = host.allocate(keepDims ? [...axes.map(() => 1), ...rowShape] : rowShape);
    const target = host.view(result).fill(0).byteOffset;
    const { byteOffset: start, byteLength } = host.view(x);
    for (let row = 0; row < byteLength; row += 4 * length)
      host.kernels.add(target, start + row, length);
    return result;
  },
};

/**
 * Computes the sum or mean of each channel of images some ten times faster: XNNPACK's pooling takes
 * the mean of each image first.
 */
const reduceChannels =
  (reduction: 'sum' | 'mean'): KernelTable[string] =>
  (host, { x }: Inputs<'x'>, { axis, keepDims }: SumAttrs, replaced) => {
    const [batch = 0, height = 0, width = 0, channels = 0] = x.shape;
    const isOfChannels =
      x.shape.length === 4 &&
      Array.isArray(axis) &&
      axis.length === 3 &&
      !axis.includes(3) &&
      !axis.includes(-1);
    if (x.dtype !== 'float32' || !isOfChannels || channels < 2 || batch * height * width === 0)
      return undefined;
    const means = host.run(
      'AvgPool',
      { x },
      { filterSize: [height, width], strides: 1, pad: 'valid' },
    );
    const result = replaced(
      { x: { ...means, shape: [batch, channels] } },
      { axis: [0], keepDims: false },
    );
    host.free(means);
    if (reduction === 'sum')
      host.view(result).forEach((mean, channel, sums) => (sums[channel] = mean * height * width));
    return { ...result, shape: keepDims ? [1, 1, 1, channels] : [channels] };
  };

export const channelSumKernels: KernelTable = {
  Sum: reduceChannels('sum'),
  Mean: reduceChannels('mean'),
};
