/** Calls that a backend's own kernels get wrong, and that random arguments seldom reach. */
import { elementCount } from '@lockstep/shared';
import { Input } from './operations.ts';

export type RareCall = readonly [operation: string, ...args: unknown[]];

function floats(...shape: number[]): Input {
  const values = Array.from({ length: elementCount(shape) }, (_, at) => ((at * 37) % 101) / 50 - 1);
  return new Input(shape, 'float32', values);
}

const indices = (...values: number[]): Input => new Input([values.length], 'int32', values, true);

const singleColumns = (
  [
    [floats(2, 5, 3, 1), floats(2, 2, 1, 2), [1, 3], 'valid'],
    [floats(2, 8, 4, 1), floats(2, 3, 1, 2), [1, 2], 'valid'],
    [floats(2, 6, 1, 1), floats(3, 2, 1, 1), [1, 3], 'same'],
    [floats(1, 5, 3, 1), floats(3, 2, 1, 8), [1, 3], 'same'],
    [floats(2, 5, 2, 1), floats(2, 3, 1, 2), [1, 4], 'same'],
  ] as const
).flatMap(([x, filter, strides, pad]) =>
  ['conv2d', 'depthwiseConv2d'].flatMap((name): RareCall[] => [
    [name, x, filter, strides, pad],
    [`fused.${name}`, { x, filter, strides, pad, bias: floats(filter.shape[3]!) }],
  ]),
);

/** Crops of 3 x 3 pixels from images of 5 x 5, each beside a crop that is resized. */
const crops = [
  [0, 0, 0.5, 0.5],
  [0, 0.25, 0.5, 0.75],
  [0.5, 0.5, 1, 1],
  [0, 0.75, 0.5, 1.25],
  [-0.25, 0.25, 0.25, 0.75],
  [0.2, 0.5, 0.7, 1],
  [0.1875, 0.1875, 0.6875, 0.6875],
  [1, 0.25, 0, 0.75],
].flatMap((box) =>
  ['bilinear', 'nearest'].map((method): RareCall => {
    const boxes = new Input([2, 4], 'float32', [0.1, 0.2, 0.9, 0.8, ...box], true);
    return ['image.cropAndResize', floats(2, 5, 5, 3), boxes, indices(0, 1), [3, 3], method, 2];
  }),
);

const emptyTensors: RareCall[] = [
  ['gather', floats(4, 0, 4), indices(0, 3, 1), 2],
  ['gather', floats(0, 4, 4), indices(2), 1],
  ...[floats(0, 2, 3), floats(2, 0, 3), floats(2, 3, 0)].flatMap((x): RareCall[] => [
    ['transpose', x, [0, 2, 1]],
    ['transpose', x, [2, 0, 1]],
    ['sum', x],
    ['sum', x, 1],
    ['sum', x, [0, -1], true],
  ]),
];

/** The last argument of these operations decides whether a window that juts out counts, as PyTorch's `ceil_mode` does. */
const roundedSizes = ['round', 'ceil'].flatMap((mode): RareCall[] => [
  ['conv2d', floats(2, 6, 8, 2), floats(3, 3, 2, 3), 2, 1, 'NHWC', 1, mode],
  ['depthwiseConv2d', floats(2, 6, 8, 2), floats(3, 3, 2, 1), 2, 1, 'NHWC', 1, mode],
  ['maxPool', floats(2, 6, 8, 2), 3, 2, 0, mode],
  ['avgPool', floats(2, 6, 8, 2), 3, 2, 0, mode],
]);

export const rareCalls: Readonly<Record<string, readonly RareCall[]>> = {
  'convolutions that give a single column': singleColumns,
  'windows with a rounding mode': roundedSizes,
  'crops that are not resized': crops,
  'operations on empty tensors': emptyTensors,
};
