/**
 * Convolutions of images with channels last. TF.js lacks the gradient of the filter, computes
 * that of the input by a scalar loop at a tenth of the speed, and lets XNNPACK pack the filter anew
 * after each update of the weights.
 */
import { elementCount, LockstepError, type Tf } from '@lockstep/shared';
import type {
  backend_util,
  Conv2DAttrs,
  Conv2DBackpropFilterAttrs,
  Conv2DBackpropInputAttrs,
} from '@tensorflow/tfjs';
import { type Inputs, type KernelHost, replaceKernel } from './kernel-host.ts';
import { matrixAt, multiply } from './product.ts';
import { copyStrided, stridesOf } from './strided.ts';

type Geometry = backend_util.Conv2DInfo;
type Shape4 = [number, number, number, number];

/**
 * Fewest channels in the result for which a convolution is replaced: with fewer, XNNPACK adds in
 * another order.
 */
const fewestChannels = 8;
/**
 * Pixels whose patches are held at a time. The product packs the filter anew for so many rows in any
 * case, and more patches would leave the processor's cache.
 */
const pixelsInGroup = 160;
/** Groups of long patches have fewer pixels, so that they take about 16 MiB at most. */
const maximumPatchElements = 2 ** 22;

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

export function repairConvolutions(tf: Tf): void {
  for (const kernelName of [
    'Conv2D',
    'FusedConv2D',
    'DepthwiseConv2dNative',
    'FusedDepthwiseConv2D',
  ])
    repairSamePadding(tf, kernelName);

  repairForward(tf);
  repairInputGradient(tf);
  addFilterGradient(tf);
  replaceKernel(tf, 'Conv3DBackpropInputV2', () => {
    throw new LockstepError(
      'recipe-invalid',
      "the gradient of conv3d's input is wrong in TF.js's wasm backend: let conv3d be the first layer with weights, or use the backend tensorflow",
    );
  });
}

/**
 * Computes convolutions as one product for each group of pixels (im2col), with the bits of XNNPACK.
 */
function repairForward(tf: Tf): void {
  replaceKernel(
    tf,
    'Conv2D',
    (host, { x, filter }: Inputs<'x' | 'filter'>, attributes: Conv2DAttrs) => {
      const isFloat = x.dtype === 'float32' && filter.dtype === 'float32';
      if (
        !isFloat ||
        !isChannelsLast(attributes) ||
        filter.shape[3]! < fewestChannels ||
        x.shape.includes(0)
      )
        return undefined;
      const geometry = geometryOf(tf, x.shape, filter.shape, attributes);
      const { outChannels, outShape } = geometry;
      const result = host.allocate(outShape);
      const target = host.address(result);
      const source = host.address(x);
      const patch = patchLength(geometry);
      const weights = matrixAt(host.address(filter), patch, outChannels);
      inGroupsOfPixels(host, geometry, (patches, first, count) => {
        host.kernels.copyPatches(patches, source, ...sizesOf(geometry), first, count, 0);
        multiply(host, target + first * outChannels * 4, matrixAt(patches, count, patch), weights);
      });
      return result;
    },
  );
}

/**
 * Replaces the gradient of a convolution's input: one product gives what each pixel of dy adds to
 * its patch, and these are added up.
 */
function repairInputGradient(tf: Tf): void {
  replaceKernel(
    tf,
    'Conv2DBackpropInput',
    (host, { dy, filter }: Inputs<'dy' | 'filter'>, attributes: Conv2DBackpropInputAttrs) => {
      if (!isChannelsLast(attributes) || dy.dtype !== 'float32' || filter.dtype !== 'float32')
        return undefined;
      const geometry = geometryOf(tf, attributes.inputShape, filter.shape, attributes);
      const { outChannels, inShape } = geometry;
      const result = host.allocate(inShape);
      const target = host.view(result).fill(0).byteOffset;
      const source = host.address(dy);
      const weights = matrixAt(host.address(filter), patchLength(geometry), outChannels, true);
      inGroupsOfPixels(host, geometry, (patches, first, count) => {
        const changes = matrixAt(source + first * outChannels * 4, count, outChannels);
        multiply(host, patches, changes, weights);
        host.kernels.copyPatches(patches, target, ...sizesOf(geometry), first, count, 1);
      });
      return result;
    },
  );
}

/** The number of inputs that the filter covers at one position. */
const patchLength = ({ filterHeight, filterWidth, inChannels }: Geometry): number =>
  filterHeight * filterWidth * inChannels;

/**
 * Calls `each` for consecutive groups of the pixels of a convolution's result, with the address of
 * memory for their patches. The size of the groups changes no bit.
 */
function inGroupsOfPixels(
  host: KernelHost,
  geometry: Geometry,
  each: (patches: number, first: number, count: number) => void,
): void {
  const pixels = elementCount(geometry.outShape.slice(0, 3));
  const patch = patchLength(geometry);
  // Whole tiles of four rows, since the product computes no smaller ones.
  const fitting = 4 * Math.max(1, Math.floor(maximumPatchElements / patch / 4));
  const pixelsAtOnce = Math.min(pixels, pixelsInGroup, fitting);
  const patches = host.allocate([pixelsAtOnce, patch]);
  for (let first = 0; first < pixels; first += pixelsAtOnce)
    each(host.address(patches), first, Math.min(pixelsAtOnce, pixels - first));
  host.free(patches);
}

/**
 * Adds the gradient of a convolution's filter, dw. With x: [batch, height, width, in] and dy:
 * [batch, rows, columns, out],
 *   dw[u, v, in, out] = sum over batch, row, column of x[batch, row * stride + u - pad, column * stride + v - pad, in] dy[batch, row, column, out]:
 * a convolution of x, with batch and channels swapped, by dy as its filter, dilated by the stride.
 */
function addFilterGradient(tf: Tf): void {
  replaceKernel(
    tf,
    'Conv2DBackpropFilter',
    (host, { x, dy }: Inputs<'x' | 'dy'>, attributes: Conv2DBackpropFilterAttrs) => {
      const { filterShape, dataFormat } = attributes;
      if (!isChannelsLast(attributes))
        throw new Error(
          `Conv2DBackpropFilter on wasm supports only channels last (NHWC), not ${dataFormat}`,
        );
      const { filterHeight, filterWidth, strideHeight, strideWidth, inHeight, inWidth, padInfo } =
        geometryOf(tf, x.shape, filterShape, attributes);
      const [, rows = 0, columns = 0] = dy.shape;
      const bottom = Math.max(0, filterHeight + (rows - 1) * strideHeight - inHeight - padInfo.top);
      const right = Math.max(0, filterWidth + (columns - 1) * strideWidth - inWidth - padInfo.left);
      const swapped = host.run('Transpose', { x }, { perm: [3, 1, 2, 0] });
      const filter = host.run('Transpose', { x: dy }, { perm: [1, 2, 0, 3] });
      const pad = explicitPadding(padInfo.top, bottom, padInfo.left, right);
      const dilations = [strideHeight, strideWidth];
      const gradient = host.run(
        'Conv2D',
        { x: swapped, filter },
        { strides: 1, dilations, pad, dataFormat: 'NHWC' },
      );
      // [in, height, width, out], larger than the filter where the stride left pixels unused.
      const [inStep, ...steps] = stridesOf(gradient.shape);
      const result = copyStrided(host, gradient, filterShape, [steps[0]!, steps[1]!, inStep!, 1]);
      for (const each of [swapped, filter, gradient]) host.free(each);
      return result;
    },
  );
}

/**
 * Gives explicit padding to filters smaller than their stride: XNNPACK refuses 'same' where none is
 * needed, and TF.js gives zeros.
 */
function repairSamePadding(tf: Tf, kernelName: string): void {
  replaceKernel(
    tf,
    kernelName,
    (_, inputs: Inputs<'x' | 'filter'>, attributes: Conv2DAttrs, replaced) => {
      if (attributes.pad !== 'same') return undefined;
      const geometry = geometryOf(tf, inputs.x.shape, inputs.filter.shape, attributes);
      const { filterHeight, filterWidth, strideHeight, strideWidth, padInfo } = geometry;
      if (filterHeight >= strideHeight && filterWidth >= strideWidth) return undefined;
      return replaced(inputs, {
        ...attributes,
        pad: explicitPadding(padInfo.top, padInfo.bottom, padInfo.left, padInfo.right),
      });
    },
  );
}

const explicitPadding = (
  top: number,
  bottom: number,
  left: number,
  right: number,
): backend_util.ExplicitPadding => [
  [0, 0],
  [top, bottom],
  [left, right],
  [0, 0],
];

const isChannelsLast = ({ dataFormat }: Pick<Conv2DAttrs, 'dataFormat'>): boolean =>
  (dataFormat ?? 'NHWC') === 'NHWC';

/** The sizes of a convolution as parameters of `kernels.copyPatches`. */
function sizesOf(geometry: Geometry) {
  const { inHeight, inWidth, inChannels, outHeight, outWidth, filterHeight, filterWidth } =
    geometry;
  const { strideHeight, strideWidth, dilationHeight, dilationWidth, padInfo } = geometry;
  const sizes = [
    inHeight,
    inWidth,
    inChannels,
    outHeight,
    outWidth,
    filterHeight,
    filterWidth,
  ] as const;
  return [
    ...sizes,
    strideHeight,
    strideWidth,
    dilationHeight,
    dilationWidth,
    padInfo.top,
    padInfo.left,
  ] as const;
}
