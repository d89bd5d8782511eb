/** Where the pixels of a result lie in the images of a convolution, a pooling or a resizing. */
import type { Slide } from '@lockstep/compiler';
import type { Tf } from '@lockstep/shared';
import type { backend_util, Conv2DAttrs } from '@tensorflow/tfjs';

export type Geometry = backend_util.Conv2DInfo;
export type Shape4 = [number, number, number, number];

/**
 * Sizes, strides and padding of a convolution. `shape`: [batch, height, width, in]; `filterShape`:
 * [height, width, in, out].
 */
export function geometryOf(
  tf: Tf,
  shape: readonly number[],
  filterShape: readonly number[],
  {
    strides,
    pad,
    dilations,
    dimRoundingMode,
  }: Omit<Conv2DAttrs, 'dilations' | 'dataFormat'> & Partial<Pick<Conv2DAttrs, 'dilations'>>,
  isDepthwise = false,
): Geometry {
  const shapes = [shape as Shape4, filterShape as Shape4] as const;
  return tf.backend_util.computeConv2DInfo(
    ...shapes,
    strides,
    dilations ?? 1,
    pad,
    dimRoundingMode,
    isDepthwise,
  );
}

const sides = [
  ['Depth', 'front'],
  ['Height', 'top'],
  ['Width', 'left'],
] as const;

/** How a window moves along each side: the depth of a volume, the height and the width. */
export function slidesOf(geometry: Geometry | backend_util.Conv3DInfo): Slide[] {
  const info = geometry as backend_util.Conv3DInfo;
  return sides.slice('inDepth' in geometry ? 0 : 1).map(([side, before]) => ({
    size: info[`in${side}`],
    positions: info[`out${side}`],
    taps: info[`filter${side}`],
    stride: info[`stride${side}`],
    dilation: info[`dilation${side}`],
    before: info.padInfo[before],
  }));
}

/** How far the last window reaches beyond the side. Negative if it leaves pixels out. */
export const overhangOf = ({ size, positions, taps, stride, dilation, before }: Slide): number =>
  (positions - 1) * stride + (taps - 1) * dilation + 1 - before - size;

export type Alignment = Readonly<Record<'alignCorners' | 'halfPixelCenters', boolean>>;

/** Where each pixel of a resized side lies in the image. The ratio is a float32, as in TensorFlow. */
export function coordinatesOf(
  from: number,
  to: number,
  isNearest: boolean,
  { alignCorners, halfPixelCenters }: Alignment,
): number[] {
  const ratio = Math.fround(alignCorners && to > 1 ? (from - 1) / (to - 1) : from / to);
  return Array.from({ length: to }, (_, pixel) => {
    const scaled = Math.fround(ratio * (halfPixelCenters ? pixel + 0.5 : pixel));
    const nearest = alignCorners ? Math.round(scaled) : Math.floor(scaled);
    return Math.max(
      0,
      Math.min(from - 1, isNearest ? nearest : halfPixelCenters ? scaled - 0.5 : scaled),
    );
  });
}
