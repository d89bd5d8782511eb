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
