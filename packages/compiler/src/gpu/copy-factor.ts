/** How the threads of a block copy a factor from the GPU's memory into shared memory, a stage at a time. */
import { range } from '../graph/shape.ts';
import { countOf, type Loop } from '../ir/nest.ts';
import { inVectors } from './elements.ts';
import { type Index, type Offsets, plus } from './indices.ts';
import { isAmpere, type KernelWriter, warpSize } from './kernel.ts';
import { widestVector } from './memory.ts';
import type { SharedLayout } from './multiply.ts';
import type { Factor, Product } from './product.ts';

/** A factor is copied in vectors of `width` elements, along the depth if it `isDeep`, and else along its side. */
export interface Vectors {
  readonly isDeep: boolean;
  readonly width: number;
}

export function chooseVectors(
  kernel: KernelWriter,
  { batch, depth }: Product,
  { load, side }: Factor,
): Vectors {
  const { pointer, bounds } = load;
  const all = [...batch, ...side, ...depth];
  const widthAlong = (loop: Loop | undefined): number =>
    [widestVector, 2].find(
      (width) =>
        loop?.steps[pointer] === 1 &&
        bounds.every((bound) => loop.steps[bound.pointer] === 0) &&
        [loop.count, kernel.spaceOf(pointer).misalignment].every((each) => each % width === 0) &&
        all.every((other) => other === loop || other.steps[pointer]! % width === 0),
    ) ?? 1;
  const [deep, flat] = [depth.at(-1), side.at(-1)];
  if (widthAlong(deep) !== widthAlong(flat))
    return {
      isDeep: widthAlong(deep) > widthAlong(flat),
      width: Math.max(widthAlong(deep), widthAlong(flat)),
    };
  // Single elements are coalesced best along the shorter step. Along the side, fewer offsets are computed.
  const [deepStep, flatStep] = [deep, flat].map((loop) =>
    Math.abs(loop?.steps[pointer] ?? Infinity),
  );
  return { isDeep: flatStep! > Math.max(deepStep!, widestVector), width: widthAlong(deep) };
}

/** The part of a factor that a block multiplies. */
interface Slice extends Vectors {
  readonly factor: Factor;
  readonly layout: SharedLayout;
  /** The offsets of the block's product within the batch. */
  readonly start: Offsets;
  /** Which tile along the side, of how many lines, and how many steps in a turn. */
  readonly tile: Index;
  readonly lines: number;
  readonly steps: number;
}

/**
 * Returns the function that copies the steps of a turn to the stage at an offset. That returns a function
 * to be called before the stage is needed: an older GPU copies through registers, and stores them then.
 *
 * Lines beyond the side repeat its last, whose results nobody stores. Steps beyond the depth are zeros.
 */
export function openCopier(kernel: KernelWriter, { depth }: Product, slice: Slice) {
  const { indices, memory, tiles, threads } = kernel;
  const {
    factor: { load, pointers, side },
    layout,
    isDeep,
    width,
  } = slice;
  const [lineWidth, stepWidth] = isDeep ? [1, width] : [width, 1];
  const [sideLoops, depthLoops] = [inVectors(side, lineWidth), inVectors(depth, stepWidth)];
  const [lineCount, stepCount] = [slice.lines / lineWidth, slice.steps / stepWidth];

  // Neighbouring threads copy neighbouring vectors, at least a cache line of them.
  const near = isDeep
    ? stepCount
    : Math.min(lineCount, Math.max(warpSize / width, threads / stepCount));
  const [slow, fast] = indices.divide(kernel.thread, near);
  /** If there are more threads than vectors, several copy the same. */
  const deal = (count: number, taker: Index, takers: number): Index[] =>
    takers > count
      ? [indices.divide(taker, count)[1]]
      : range(count / takers).map((at) => plus(taker, at * takers));
  const [ownLines, ownSteps] = isDeep
    ? [deal(lineCount, slow, threads / near), deal(stepCount, fast, near)]
    : [deal(lineCount, fast, near), deal(stepCount, slow, threads / near)];

  const start = slice.start.map((each, pointer) => (pointers.includes(pointer) ? each : undefined));
  const ofLines = ownLines.map((line) => {
    const wanted = indices.multiplyAdd(slice.tile, lineCount, line);
    return indices.offsetsAt(indices.clamp(wanted, countOf(sideLoops)), sideLoops, start);
  });
  const targets = ownSteps.map((step) => layout.ofSteps(step, stepWidth));
  const source = kernel.spaceOf(load.pointer);
  const zero = kernel.start((pointer) => pointers.includes(pointer));

  return (turn: Index, stage: Index): (() => void) => {
    const copies = ownSteps.flatMap((step, at) => {
      const wanted = indices.multiplyAdd(turn, stepCount, step);
      const ofStep = indices.offsetsAt(
        indices.clamp(wanted, countOf(depthLoops)),
        depthLoops,
        zero,
      );
      const isInDepth = { index: wanted, count: countOf(depthLoops), stride: 0 };
      return ownLines.map((line, own) => {
        const offsets = ofLines[own]!.map(
          (each, pointer) => each && indices.multiplyAdd(ofStep[pointer]!, 1, each),
        );
        const { at: from, conditions } = kernel.accessOf(offsets, load.pointer, load.bounds);
        const inStage = indices.multiplyAdd(line, lineWidth * layout.lineStride, targets[at]);
        return {
          from,
          conditions: [isInDepth, ...conditions],
          to: indices.multiplyAdd(stage, 1, inStage),
        };
      });
    });
    if (isAmpere(kernel.card)) {
      // The windows of a convolution overlap.
      const isReused = depth.length > 1;
      for (const { from, conditions, to } of copies)
        memory.copy(tiles, to, source, { at: from, conditions }, width, isReused);
      return () => {};
    }
    const elements = copies.flatMap((copy) => range(width).map((more) => ({ ...copy, more })));
    const values = memory.load(
      source,
      elements.map(({ from, conditions, more }) => ({ at: plus(from, more), conditions })),
    );
    return () =>
      memory.store(
        tiles,
        elements.map(({ to, more }) => ({ at: plus(to, more) })),
        values,
      );
  };
}
