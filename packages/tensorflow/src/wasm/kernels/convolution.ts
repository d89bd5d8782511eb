/**
 * Convolutions of images with channels last. TF.js lacks the gradient of the filter, computes
 * that of the input by a scalar loop at a tenth of the speed, and lets XNNPACK pack the filter anew
 * after each update of the weights. `direct/` computes all three.
 */
import type { Slide } from '@lockstep/compiler';
import type {
  Conv2DAttrs,
  Conv2DBackpropFilterAttrs,
  Conv2DBackpropInputAttrs,
  TensorInfo,
} from '@tensorflow/tfjs';
import { createLruCache, type LruCache } from '../../recording/lru-cache.ts';
import {
  type Geometry,
  geometryOf,
  overhangOf,
  type Shape4,
  slidesOf,
} from '../../repairs/geometry.ts';
import { type Plan, planFilterGradient, planForward, planInputGradient } from './direct/plans.ts';
import type { Inputs, KernelHost, KernelTable } from './kernel-host.ts';
import { copyStrided, stridesOf } from './strided.ts';

/**
 * Fewest channels in the result for which a convolution is replaced: with fewer, XNNPACK adds in
 * another order.
 */
const fewestChannels = 8;
/** Most plans that are kept: three for each of 256 shapes. */
const mostPlans = 768;

/** By backend, which has a new heap if it starts again. */
const plans = new WeakMap<KernelHost, LruCache<Plan>>();

function planFor(host: KernelHost, key: object, make: () => Plan): Plan {
  if (!plans.has(host)) plans.set(host, createLruCache(mostPlans));
  return plans.get(host)!.get(JSON.stringify(key), make);
}

const areFloats = (...tensors: TensorInfo[]): boolean =>
  tensors.every(({ dtype }) => dtype === 'float32');

export const convolutionKernels: KernelTable = {
  /** It has the bits of XNNPACK. */
  Conv2D(host, { x, filter }: Inputs<'x' | 'filter'>, attributes: Conv2DAttrs) {
    if (
      !areFloats(x, filter) ||
      !isChannelsLast(attributes) ||
      filter.shape[3]! < fewestChannels ||
      x.shape.includes(0)
    )
      return undefined;
    const plan = planFor(host, ['forward', x.shape, filter.shape, attributes], () =>
      planForward(host, geometryOf(host.tf, x.shape, filter.shape, attributes)),
    );
    return plan(x, filter);
  },

  Conv2DBackpropInput(
    host,
    { dy, filter }: Inputs<'dy' | 'filter'>,
    attributes: Conv2DBackpropInputAttrs,
  ) {
    if (!isChannelsLast(attributes) || !areFloats(dy, filter)) return undefined;
    const plan = planFor(host, ['input', filter.shape, attributes], () =>
      planInputGradient(host, geometryOf(host.tf, attributes.inputShape, filter.shape, attributes)),
    );
    return plan(dy, filter);
  },

  Conv2DBackpropFilter(host, { x, dy }: Inputs<'x' | 'dy'>, attributes: Conv2DBackpropFilterAttrs) {
    const { filterShape, dataFormat } = attributes;
    if (!isChannelsLast(attributes))
      throw new Error(
        `Conv2DBackpropFilter on wasm supports only channels last (NHWC), not ${dataFormat}`,
      );
    const isDirect = areFloats(x, dy) && filterShape[3] >= fewestChannels;
    const plan = planFor(host, ['filter', x.shape, dy.shape, attributes, isDirect], () => {
      // Only dy shows how the size of the result was rounded: TF.js drops `dimRoundingMode`.
      const outShape = [...dy.shape] as Shape4;
      const sizes = { outShape, outHeight: outShape[1], outWidth: outShape[2] };
      const geometry = { ...geometryOf(host.tf, x.shape, filterShape, attributes), ...sizes };
      return (isDirect ? planFilterGradient : planFilterGradientByXnnpack)(host, geometry);
    });
    return plan(x, dy);
  },
};

/**
 * The gradient dw of a filter with few output channels. With x: [batch, height, width, in] and dy:
 * [batch, rows, columns, out],
 *   dw[u, v, in, out] = sum over batch, row, column of x[batch, row * stride + u - pad, column * stride + v - pad, in] dy[batch, row, column, out]:
 * a convolution of x, with batch and channels swapped, by dy as its filter, dilated by the stride.
 */
function planFilterGradientByXnnpack(host: KernelHost, geometry: Geometry): Plan {
  const { filterShape } = geometry;
  const slides = slidesOf(geometry);
  const pad = explicitPadding(slides);
  const dilations = slides.map(({ stride }) => stride);
  return (x, dy) => {
    const swapped = host.run('Transpose', { x }, { perm: [3, 1, 2, 0] });
    const filter = host.run('Transpose', { x: dy }, { perm: [1, 2, 0, 3] });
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
  };
}

/**
 * Gives explicit padding to filters smaller than their stride: XNNPACK refuses 'same' where none is
 * needed, and TF.js gives zeros.
 */
const padExplicitly: KernelTable[string] = (
  host,
  inputs: Inputs<'x' | 'filter'>,
  attributes: Conv2DAttrs,
  replaced,
) => {
  if (attributes.pad !== 'same') return undefined;
  const slides = slidesOf(geometryOf(host.tf, inputs.x.shape, inputs.filter.shape, attributes));
  if (slides.every(({ taps, stride }) => taps >= stride)) return undefined;
  return replaced(inputs, { ...attributes, pad: explicitPadding(slides) });
};

export const samePaddingKernels: KernelTable = {
  Conv2D: padExplicitly,
  FusedConv2D: padExplicitly,
  DepthwiseConv2dNative: padExplicitly,
  FusedDepthwiseConv2D: padExplicitly,
};

/** The padding that the windows reach, for each axis of the images. */
const explicitPadding = (slides: readonly Slide[]): number[][] => [
  [0, 0],
  ...slides.map((slide) => [slide.before, Math.max(0, overhangOf(slide))]),
  [0, 0],
];

const isChannelsLast = ({ dataFormat }: Pick<Conv2DAttrs, 'dataFormat'>): boolean =>
  (dataFormat ?? 'NHWC') === 'NHWC';
