/**
 * Gives each convolution the algorithm with the least estimated cost. They round differently, so the
 * estimate counts multiply-adds and reads shapes alone: it is the same on every processor.
 */
import { along, axesOf, type Node, reshape, view } from '../../graph/node.ts';
import { sizeOf } from '../../graph/shape.ts';
import { interleave, pad, slice } from '../movement.ts';
import type { Slide } from '../windows.ts';
import { type Convolutions, directConvolutions } from './direct.ts';
import { convolveByShifting } from './shift-add.ts';
import { skipPadding } from './skip-padding.ts';
import { convolveByWinograd, filterGradientByWinograd, mostPoints, patchesOf } from './winograd.ts';

interface Sizes extends Readonly<Record<'batch' | 'groups' | 'inputs' | 'outputs', number>> {
  readonly slides: readonly Slide[];
}

/** From so many samples on, no image stays in a cache, and the shard is most likely a GPU's. */
export const largeBatch = 256;

/** An element that is written to memory and read again costs as much as so many multiply-adds. */
const moveCost = 32;
/** The same in a large batch, for the transforms of Winograd's algorithm. */
const largeMoveCost = 160;
/** The floats in a vector of AVX2. The number is fixed, so that all processors choose alike. */
const lanes = 8;

const pixelsOf = ({ batch, slides }: Sizes): number =>
  batch * sizeOf(slides.map(({ size }) => size));

/** With few outputs, the lanes go along the pixels of a transposed image. */
function costOfDirect(sizes: Sizes): number {
  const { batch, inputs, outputs, slides } = sizes;
  const products = batch * sizeOf(slides.map(({ positions, taps }) => positions * taps));
  return inputs * (products * outputs + (outputs < lanes ? moveCost * pixelsOf(sizes) : 0));
}

function costOfShifting(sizes: Sizes): number {
  const { inputs, outputs, slides } = sizes;
  const columns = outputs * sizeOf(slides.map(({ taps }) => taps));
  if (columns < lanes || slides.some(({ stride }) => stride > 1)) return Infinity;
  return pixelsOf(sizes) * (inputs * lanes * Math.ceil(columns / lanes) + (moveCost / 2) * columns);
}

/** With fewer channels, the products between the transforms are too short to reach their rate. */
const leastWinogradChannels = 32;

function costOfWinograd({ batch, inputs, outputs, slides }: Sizes): number {
  const sides = slides.map(patchesOf);
  if (sides.some(({ points }) => points > mostPoints)) return Infinity;
  const depth = inputs * sizeOf(sides.map(({ stride }) => stride));
  const patches = batch * sizeOf(sides.map(({ count }) => count));
  const moved = patches * (depth + outputs) + depth * outputs;
  const moving = (batch >= largeBatch ? largeMoveCost : moveCost) * moved;
  return sizeOf(sides.map(({ points }) => points)) * (patches * depth * outputs + moving);
}

export type Algorithm = 'direct' | 'shift-add' | 'winograd';

/** Returns the algorithm that beats a direct convolution of `given`, for an equivalent one of `sizes`. */
function findCheapest(given: Sizes, sizes: Sizes): Algorithm {
  if (given.groups > 1 || given.slides.some(({ dilation }) => dilation > 1)) return 'direct';
  const isWide = Math.min(given.inputs, given.outputs) >= leastWinogradChannels;
  const cost = (isWide ? costOfWinograd : costOfShifting)(sizes);
  if (cost >= costOfDirect(given)) return 'direct';
  return isWide ? 'winograd' : 'shift-add';
}

function sizesOf({ shape }: Node, outputs: number, slides: readonly Slide[]): Sizes {
  return { batch: shape[0]!, groups: shape.at(-2)!, inputs: shape.at(-1)!, outputs, slides };
}

/** Has the last word on a convolution's algorithm. */
export type Decide = (cheapest: Algorithm) => Algorithm;

const indirect = { 'shift-add': convolveByShifting, winograd: convolveByWinograd };

/**
 * `batchFactor`: the choice is made for so many times the batch, so that batches of several sizes round
 * alike. `forSmallBatches`: the direct algorithm, except in a large batch.
 */
export function chooseConvolutions(
  decide: Decide = (cheapest) => cheapest,
  forSmallBatches = directConvolutions(skipPadding),
  batchFactor = 1,
): Convolutions {
  const directFor = ({ shape }: Node): Convolutions =>
    batchFactor * shape[0]! >= largeBatch ? directConvolutions() : forSmallBatches;
  const enlarged = (sizes: Sizes): Sizes => ({ ...sizes, batch: batchFactor * sizes.batch });
  // For the gradient of an image whose padding is as long as the window, any algorithm but the direct
  // one would shift the result.
  const choose = (given: Sizes, sizes = given): Algorithm =>
    sizes.slides.some(({ before }) => before < 0)
      ? 'direct'
      : decide(findCheapest(enlarged(given), enlarged(sizes)));
  return {
    convolve(x, filter, slides) {
      const algorithm = choose(sizesOf(x, filter.shape.at(-1)!, slides));
      return (algorithm === 'direct' ? directFor(x).convolve : indirect[algorithm])(
        x,
        filter,
        slides,
      );
    },

    filterGradient: (x, dy, slides) =>
      choose(sizesOf(x, dy.shape.at(-1)!, slides)) === 'winograd'
        ? filterGradientByWinograd(x, dy, slides)
        : directFor(x).filterGradient(x, dy, slides),

    /**
     * The image's gradient is either direct, or a sub-pixel convolution: see `backwardOf` and
     * `flip`.
     */
    inputGradient(dy, filter, slides) {
      const [batch, inputs] = [dy.shape[0]!, filter.shape.at(-2)!];
      const strides = slides.map(({ stride }) => stride);
      const backward = slides.map(backwardOf);
      const overResult = slides.map((each) => ({ ...each, size: each.positions }));
      const algorithm = choose(
        sizesOf(dy, inputs, overResult),
        sizesOf(dy, inputs * sizeOf(strides), backward),
      );
      if (algorithm === 'direct') return directFor(dy).inputGradient(dy, filter, slides);
      const y = indirect[algorithm](dy, flip(filter, slides), backward);
      const image = interleave(reshape(y, [...y.shape.slice(0, -2), ...strides, inputs]));
      const start = [0, ...slides.map(({ before, stride }) => before % stride), 0];
      const shape = [batch, ...slides.map(({ size }) => size), inputs];
      return reshape(slice(image, start, shape), shape.toSpliced(-1, 0, 1));
    },
  };
}

/**
 * Describes, along one side, the input gradient of a convolution without dilation as a sub-pixel
 * convolution: one of stride 1 over `dy`, whose result is interleaved as by `pixel_shuffle`.
 *
 * Cut the padded image into cells of `stride` pixels. Window p begins in cell p and covers
 * K = ceil(taps / stride) cells, so cell c gets its gradient from dy[c - K + 1] to dy[c]. The returned
 * slide goes over `dy`, so its `size` is the given `positions`, and it has K taps, stride 1 and
 * dilation 1. It has a position for each cell with a pixel of the image: from cell
 * first = floor(before / stride) up to, but without, cell ceil((size + before) / stride). Its `before`
 * is K - 1 - first.
 *
 * Invariant: position 0 reads `dy` up to dy[first]. `before` is negative if the padding has K whole
 * cells or more, and the gradient is then direct.
 *
 * Example: size 8, 4 positions, 3 taps, stride 2, before 1. With _ for padding, the cells are
 * [_ 0] [1 2] [3 4] [5 6] [7 _], and K is 2. The result has size 4, 5 positions, 2 taps and before 1.
 */
function backwardOf({ size, positions, taps, stride, before }: Slide): Slide {
  const firstCell = Math.floor(before / stride);
  const cellsPerWindow = Math.ceil(taps / stride);
  const cellCount = Math.ceil((size + before) / stride) - firstCell;
  return {
    size: positions,
    positions: cellCount,
    taps: cellsPerWindow,
    stride: 1,
    dilation: 1,
    before: cellsPerWindow - 1 - firstCell,
  };
}

/**
 * Rearranges a filter for the sub-pixel convolution of `backwardOf`. Along each side, the taps are
 * padded with zeros at the end to K = ceil(taps / stride) cells of `stride` taps. The cells, in reverse
 * order, are the new taps. The place within a cell is not reversed, and becomes part of the output
 * channel. Input and output channels change roles.
 *
 *     given    [...taps, 1, inputs, outputs]
 *     result   [...K,    1, outputs, (product of the strides) * inputs]
 *
 * Invariant, for one side: result[k, 0, o, r * inputs + i] = filter[(K - 1 - k) * stride + r, 0, i, o],
 * or 0 beyond the last tap. With several sides, r counts the places of a cell in row-major order.
 *
 * Example: one channel, the taps [1, 2, 3], and stride 2. The cells are [1, 2] and [3, 0], so the
 * result has the shape [2, 1, 1, 2] and the values [3, 0, 1, 2]. With stride 1, they are [3, 2, 1].
 */
function flip(filter: Node, slides: readonly Slide[]): Node {
  const counts = slides.map(({ taps, stride }) => Math.ceil(taps / stride));
  const whole = pad(
    filter,
    slides.map(({ taps, stride }, side) => [0, counts[side]! * stride - taps]),
  );
  const [, inputs, outputs] = axesOf(whole).slice(-3);
  const flipped = view(
    whole,
    [
      ...slides.map(({ stride }, side) => along(side, counts[side]!, -stride)),
      outputs!,
      ...slides.map(({ stride }, side) => along(side, stride)),
      inputs!,
    ],
    [...slides.map(({ stride }, side) => (counts[side]! - 1) * stride), 0, 0, 0],
  );
  return reshape(flipped, [
    ...counts,
    1,
    outputs!.size,
    sizeOf(flipped.shape.slice(1 + slides.length)),
  ]);
}
