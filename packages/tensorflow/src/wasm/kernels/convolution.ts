/**
 * Convolutions of images with channels last. TF.js lacks the gradient of the filter, computes
 * that of the input by a scalar loop at a tenth of the speed, and lets XNNPACK pack the filter anew
 * after each update of the weights. `direct/` computes all three.
 */
import type { Tf } from '@lockstep/shared';
import type {
  backend_util,
  Conv2DAttrs,
  Conv2DBackpropFilterAttrs,
  Conv2DBackpropInputAttrs,
  TensorInfo,
} from '@tensorflow/tfjs';
import { type Geometry, geometryOf, type Shape4 } from '../../repairs/geometry.ts';
import { type BoundedCache, createBoundedCache } from './direct/bounded-cache.ts';
import { type Plan, planFilterGradient, planForward, planInputGradient } from './direct/plans.ts';
import { type Inputs, type KernelHost, replaceKernel } from './kernel-host.ts';
import { copyStrided, stridesOf } from './strided.ts';

/**
 * Fewest channels in the result for which a convolution is replaced: with fewer, XNNPACK adds in
 * another order.
 */
const fewestChannels = 8;
/** Most shapes for which a kernel keeps its plan. */
const mostPlans = 256;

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
}

/** Returns the cache of a kernel's plans for a backend, which has a new heap if it starts again. */
function createPlanCaches(): (host: KernelHost) => BoundedCache<Plan> {
  const caches = new WeakMap<KernelHost, BoundedCache<Plan>>();
  return (host) => {
    if (!caches.has(host)) caches.set(host, createBoundedCache(mostPlans));
    return caches.get(host)!;
  };
}

const areFloats = (...tensors: TensorInfo[]): boolean =>
  tensors.every(({ dtype }) => dtype === 'float32');

/** Replaces convolutions, with the bits of XNNPACK. */
function repairForward(tf: Tf): void {
  const plansOf = createPlanCaches();
  replaceKernel(
    tf,
    'Conv2D',
    (host, { x, filter }: Inputs<'x' | 'filter'>, attributes: Conv2DAttrs) => {
      if (
        !areFloats(x, filter) ||
        !isChannelsLast(attributes) ||
        filter.shape[3]! < fewestChannels ||
        x.shape.includes(0)
      )
        return undefined;
      const plan = plansOf(host)([x.shape, filter.shape, attributes], () =>
        planForward(host, geometryOf(tf, x.shape, filter.shape, attributes)),
      );
      return plan(x, filter);
    },
  );
}

function repairInputGradient(tf: Tf): void {
  const plansOf = createPlanCaches();
  replaceKernel(
    tf,
    'Conv2DBackpropInput',
    (host, { dy, filter }: Inputs<'dy' | 'filter'>, attributes: Conv2DBackpropInputAttrs) => {
      if (!isChannelsLast(attributes) || !areFloats(dy, filter)) return undefined;
      const plan = plansOf(host)([filter.shape, attributes], () =>
        planInputGradient(host, geometryOf(tf, attributes.inputShape, filter.shape, attributes)),
      );
      return plan(dy, filter);
    },
  );
}

function addFilterGradient(tf: Tf): void {
  const plansOf = createPlanCaches();
  replaceKernel(
    tf,
    'Conv2DBackpropFilter',
    (host, { x, dy }: Inputs<'x' | 'dy'>, attributes: Conv2DBackpropFilterAttrs) => {
      const { filterShape, dataFormat } = attributes;
      if (!isChannelsLast(attributes))
        throw new Error(
          `Conv2DBackpropFilter on wasm supports only channels last (NHWC), not ${dataFormat}`,
        );
      const isDirect = areFloats(x, dy) && filterShape[3] >= fewestChannels;
      const plan = plansOf(host)([x.shape, dy.shape, attributes, isDirect], () => {
        // Only dy shows how the size of the result was rounded: TF.js drops `dimRoundingMode`.
        const outShape = [...dy.shape] as Shape4;
        const sizes = { outShape, outHeight: outShape[1], outWidth: outShape[2] };
        const geometry = { ...geometryOf(tf, x.shape, filterShape, attributes), ...sizes };
        return (isDirect ? planFilterGradient : planFilterGradientByXnnpack)(host, geometry);
      });
      return plan(x, dy);
    },
  );
}

/**
 * The gradient dw of a filter with few output channels. With x: [batch, height, width, in] and dy:
 * [batch, rows, columns, out],
 *   dw[u, v, in, out] = sum over batch, row, column of x[batch, row * stride + u - pad, column * stride + v - pad, in] dy[batch, row, column, out]:
 * a convolution of x, with batch and channels swapped, by dy as its filter, dilated by the stride.
 */
function planFilterGradientByXnnpack(host: KernelHost, geometry: Geometry): Plan {
  const { filterHeight, filterWidth, strideHeight, strideWidth, inHeight, inWidth } = geometry;
  const { outHeight: rows, outWidth: columns, padInfo, filterShape } = geometry;
  const bottom = Math.max(0, filterHeight + (rows - 1) * strideHeight - inHeight - padInfo.top);
  const right = Math.max(0, filterWidth + (columns - 1) * strideWidth - inWidth - padInfo.left);
  const pad = explicitPadding(padInfo.top, bottom, padInfo.left, right);
  const dilations = [strideHeight, strideWidth];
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
