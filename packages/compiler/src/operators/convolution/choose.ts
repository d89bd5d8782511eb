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

/** An element that is written to memory and read again costs as much as so many multiply-adds. */
const moveCost = 32;
/** Those of AVX2, which most laptops have. */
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
  return sizeOf(sides.map(({ points }) => points)) * (patches * depth * outputs + moveCost * moved);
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

/**
 * Has the last word on a convolution's algorithm. `isShifted`: any algorithm but the direct one would
 * shift the result, which is wrong. It is then the gradient of an image whose padding is as long as the window.
 */
export type Decide = (cheapest: Algorithm, isShifted: boolean) => Algorithm;

const indirect = { 'shift-add': convolveByShifting, winograd: convolveByWinograd };

export function chooseConvolutions(
  decide: Decide,
  direct = directConvolutions(skipPadding),
): Convolutions {
  const choose = (given: Sizes, sizes = given): Algorithm =>
    decide(
      findCheapest(given, sizes),
      sizes.slides.some(({ before }) => before < 0),
    );
  return {
    convolve(x, filter, slides) {
      const algorithm = choose(sizesOf(x, filter.shape.at(-1)!, slides));
      return (algorithm === 'direct' ? direct.convolve : indirect[algorithm])(x, filter, slides);
    },

    filterGradient: (x, dy, slides) =>
      choose(sizesOf(x, dy.shape.at(-1)!, slides)) === 'winograd'
        ? filterGradientByWinograd(x, dy, slides)
        : direct.filterGradient(x, dy, slides),

    /** It is also a convolution of `dy` with the flipped filter, to a channel for each pixel of a stride. */
    inputGradient(dy, filter, slides) {
      const [batch, inputs] = [dy.shape[0]!, filter.shape.at(-2)!];
      const strides = slides.map(({ stride }) => stride);
      const backward = slides.map(backwardOf);
      const overResult = slides.map((each) => ({ ...each, size: each.positions }));
      const algorithm = choose(
        sizesOf(dy, inputs, overResult),
        sizesOf(dy, inputs * sizeOf(strides), backward),
      );
      if (algorithm === 'direct') return direct.inputGradient(dy, filter, slides);
      const y = indirect[algorithm](dy, flip(filter, slides), backward);
      const image = interleave(reshape(y, [...y.shape.slice(0, -2), ...strides, inputs]));
      const start = [0, ...slides.map(({ before, stride }) => before % stride), 0];
      const shape = [batch, ...slides.map(({ size }) => size), inputs];
      return reshape(slice(image, start, shape), shape.toSpliced(-1, 0, 1));
    },
  };
}

/** @public */
export const fastConvolutions = chooseConvolutions((cheapest, isShifted) =>
  isShifted ? 'direct' : cheapest,
);

/** The slide over `dy` that has a position for each stride with a pixel of the image. */
function backwardOf({ size, positions, taps, stride, before }: Slide): Slide {
  const [first, own] = [Math.floor(before / stride), Math.ceil(taps / stride)];
  const count = Math.ceil((size + before) / stride) - first;
  return {
    size: positions,
    positions: count,
    taps: own,
    stride: 1,
    dilation: 1,
    before: own - 1 - first,
  };
}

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
