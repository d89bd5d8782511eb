/**
 * Convolutions, pooling and resizing. TF.js has the channels last and ONNX first, so each is put
 * between two transposes: ONNX Runtime removes those that cancel.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  type Alignment,
  coordinatesOf,
  geometryOf,
  overhangOf,
  slidesOf,
} from '../../repairs/geometry.ts';
import type { Value } from '../graph.ts';
import { FreeSize, type Size, sizeAt, tracedSizes } from '../sizes.ts';
import { asFloats, type Call, type Translations } from './call.ts';
import { fused } from './products.ts';

type Pair = number | [number, number];
type WindowCall = Call<{
  readonly strides: Pair;
  readonly dilations?: Pair;
  readonly pad: 'same' | 'valid' | number;
  readonly dimRoundingMode?: 'floor' | 'round' | 'ceil';
  readonly dataFormat?: 'NHWC' | 'NCHW';
  readonly filterSize: Pair;
}>;
type Resizing = Call<Alignment>;

function channelsFirst(
  call: Call,
  operator: string,
  others: readonly (Value | undefined)[],
  attributes: Parameters<Call['graph']['op']>[2],
): Value {
  const { graph } = call;
  const x = graph.op('Transpose', [asFloats(call, call.x)], { perm: [0, 3, 1, 2] });
  return graph.op('Transpose', [graph.op(operator, [x, ...others], attributes)], {
    perm: [0, 2, 3, 1],
  });
}

/**
 * The attributes of a window of this size that slides over images of one shape, and gives those of
 * another. They must not depend on a free height or width.
 */
function windowOf(
  call: WindowCall,
  size: readonly Size[],
  from: readonly Size[],
  to: readonly Size[],
) {
  const [first, ...others] = tracedSizes.map((sizes) => {
    const numbersOf = (shape: readonly Size[]): number[] =>
      shape.map((each, axis) => (axis === 0 ? 1 : sizeAt(each, sizes)));
    return fixedWindowOf(call, size, numbersOf(from), numbersOf(to));
  });
  return others.every((each) => isDeepStrictEqual(each, first))
    ? first!
    : call.unsupported('a padding that depends on the size of the image');
}

function fixedWindowOf(
  { tf, attributes, unsupported }: WindowCall,
  size: readonly Size[],
  from: readonly number[],
  to: readonly number[],
) {
  if ((attributes.dataFormat ?? 'NHWC') !== 'NHWC') unsupported('channels first');
  const filter = [Number(size[0]), Number(size[1]), 1, 1];
  const slides = slidesOf(geometryOf(tf, from.with(3, 1), filter, attributes));
  const beyond = slides.map((slide, side) => overhangOf({ ...slide, positions: to[1 + side]! }));
  return {
    window: {
      kernel_shape: slides.map(({ taps }) => taps),
      strides: slides.map(({ stride }) => stride),
      pads: [...slides.map(({ before }) => before), ...beyond.map((pixels) => Math.max(0, pixels))],
    },
    dilations: slides.map(({ dilation }) => dilation),
    leftOut: beyond.map((pixels) => Math.max(0, -pixels)),
  };
}

/**
 * TF.js's filters are [height, width, inputs, outputs], and ONNX's [outputs, inputs, height,
 * width].
 */
const filterOf = ({ graph }: Call, filter: Value): Value =>
  graph.op('Transpose', [filter], { perm: [3, 2, 0, 1] });

function convolve(call: WindowCall): Value {
  const filter = call.inputs['filter']!;
  const { window, dilations } = windowOf(call, filter.shape, call.x.shape, call.shape);
  return channelsFirst(call, 'Conv', [filterOf(call, filter)], { ...window, dilations });
}

function convolveDepthwise(call: WindowCall): Value {
  const filter = call.inputs['filter']!;
  const [height, width, group, multiplier] = filter.shape.map(Number) as [
    number,
    number,
    number,
    number,
  ];
  const { window, dilations } = windowOf(call, filter.shape, call.x.shape, call.shape);
  const grouped = call.graph.reshape(filter, [height, width, 1, group * multiplier]);
  return channelsFirst(call, 'Conv', [filterOf(call, grouped)], { ...window, dilations, group });
}

const pool = (operator: string) => (call: WindowCall) => {
  const size = [call.attributes.filterSize].flat();
  return channelsFirst(
    call,
    operator,
    [],
    windowOf(call, [size[0]!, size.at(-1)!], call.x.shape, call.shape).window,
  );
};

/**
 * Picks rows and columns from lists: ONNX's Resize rounds their positions in other ways than TF.js.
 */
function resizeToNearest({ graph, x, shape, attributes, unsupported }: Resizing): Value {
  return [1, 2].reduce<Value>((images, axis) => {
    if (shape[axis] instanceof FreeSize) {
      const [factor, ...others] = tracedSizes.map(
        (sizes) => sizeAt(shape[axis]!, sizes) / sizeAt(x.shape[axis]!, sizes),
      );
      if (
        attributes.alignCorners ||
        !Number.isInteger(factor) ||
        others.some((each) => each !== factor)
      )
        unsupported('a free size that is no whole multiple of the old one');
      const positions = graph.op('Range', [0, graph.scalar(shape[axis], 'int64'), 1]);
      return graph.op('Gather', [images, graph.op('Div', [positions, factor])], { axis });
    }
    const nearest = coordinatesOf(Number(x.shape[axis]), Number(shape[axis]), true, attributes);
    return graph.op('Gather', [images, graph.integers(nearest)], { axis });
  }, x);
}

export const images: Translations = {
  Conv2D: convolve,
  FusedConv2D: fused(convolve),
  DepthwiseConv2dNative: convolveDepthwise,
  FusedDepthwiseConv2D: fused(convolveDepthwise),
  /** A transposed convolution. */
  Conv2DBackpropInput(call: WindowCall) {
    const filter = call.inputs['filter']!;
    if (!isDeepStrictEqual(call.shape[0], call.x.shape[0]))
      call.unsupported('an output shape of another batch size');
    const { window, leftOut } = windowOf(call, filter.shape, call.shape, call.x.shape);
    return channelsFirst(call, 'ConvTranspose', [filterOf(call, filter)], {
      ...window,
      output_padding: leftOut,
    });
  },
  MaxPool: pool('MaxPool'),
  AvgPool: pool('AveragePool'),
  ResizeNearestNeighbor: resizeToNearest,
  ResizeBilinear(call: Resizing) {
    const {
      graph,
      shape,
      attributes: { alignCorners, halfPixelCenters },
    } = call;
    const coordinates = alignCorners
      ? 'align_corners'
      : halfPixelCenters
        ? 'half_pixel'
        : 'asymmetric';
    const sizes = graph.integers([0, 3, 1, 2].map((axis) => shape[axis]!));
    return channelsFirst(call, 'Resize', [undefined, undefined, sizes], {
      mode: 'linear',
      coordinate_transformation_mode: coordinates,
    });
  },
  DepthToSpace(call: Call<{ blockSize: number; dataFormat: string }>) {
    if (call.attributes.dataFormat !== 'NHWC') call.unsupported('channels first');
    return channelsFirst(call, 'DepthToSpace', [], {
      blocksize: call.attributes.blockSize,
      mode: 'DCR',
    });
  },
};
