/**
 * Compares one tensor across the traces. The axis of the samples is the one whose length differs
 * between them, so no length is mistaken for it.
 */
import { elementCount } from '@lockstep/shared';
import { type Flow, Obstacle } from './flow.ts';
import type { Use } from './trace.ts';

/** The number of samples in each trace. The first is the largest. */
export type Counts = readonly [number, ...number[]];

/** A flow under the shape that it has in the first trace. */
export interface Operand extends Flow, Use {
  /** The axis of the samples, or -1. */
  readonly axis: number;
  /**
   * How many neighbours along the axis belong to one sample. Undefined if any number will do. It may be
   * a fraction, if a reshape has spread the samples over two axes.
   */
  readonly run: number | undefined;
}

/** Allows for the rounding of a constant such as 1 / n. */
const scalingTolerance = 1e-6;

/**
 * Finds the one axis whose length is a multiple of the number of samples: -1 if the shapes are equal,
 * and undefined if they differ in another way.
 */
export function findAxis(counts: Counts, uses: readonly Use[]): number | undefined {
  const { shape } = uses[0]!;
  const axis = shape.findIndex((size, at) => size !== uses[1]!.shape[at]);
  const fits = (use: Use, trace: number): boolean =>
    use.shape.length === shape.length &&
    shape.every(
      (size, at) => use.shape[at] === (at === axis ? (size / counts[0]) * counts[trace]! : size),
    );
  return uses.every(fits) && (axis < 0 || shape[axis]! % counts[0] === 0) ? axis : undefined;
}

/** `flows`: those of the slots so far. */
export function operandOf(
  counts: Counts,
  flows: readonly (Flow | Obstacle)[],
  uses: readonly Use[],
): Operand | Obstacle {
  const use = uses[0]!;
  const known = use.slot === undefined ? undefined : flows[use.slot];
  if (known instanceof Obstacle) return known;
  const axis = findAxis(counts, uses);
  if (axis === undefined || uses.some(({ slot }) => slot !== use.slot))
    return new Obstacle('a shape depends on the batch size');
  const flow = known ?? flowOfConstant(counts, uses as Required<Use>[], axis);
  if (flow instanceof Obstacle) return flow;
  const [before, after] = patternOf(use.shape, axis);
  let { stride } = flow;
  if (flow.pattern) {
    const [blocks, row] = flow.pattern;
    // After a reshape that cuts through a pattern, not every stride gives the samples equal elements.
    const isCut = before % blocks !== 0 || after % row !== 0;
    stride = isCut ? elementCount(use.shape) / blocks / counts[0] : undefined;
  }
  return { ...use, ...flow, stride, axis, run: stride === undefined ? undefined : stride / after };
}

/** Gives a pattern the run of another operand, if each sample then gets whole rows of every block. */
export function withRun(count: number, operand: Operand, run: number | undefined): Operand {
  const { pattern, shape, axis } = operand;
  if (pattern === undefined || run === undefined) return operand;
  const stride = run * patternOf(shape, axis)[1];
  const [blocks, row] = pattern;
  const fits = stride % row === 0 && elementCount(shape) % (blocks * stride * count) === 0;
  return fits ? { ...operand, stride, run } : operand;
}

export function patternOf(shape: readonly number[], axis: number): [number, number] {
  return [elementCount(shape.slice(0, axis)), elementCount(shape.slice(axis + 1))];
}

function flowOfConstant(
  counts: Counts,
  uses: readonly Required<Use>[],
  axis: number,
): Flow | Obstacle {
  const { shape, values } = uses[0]!;
  if (axis < 0 || values.length === 1) {
    const degree = [0, 1, -1].find((each) =>
      uses.every((use, trace) =>
        isScaled(use.values, values, (counts[trace]! / counts[0]) ** each),
      ),
    );
    if (degree === undefined) return new Obstacle('a constant changes with the batch size');
    return { kind: axis < 0 ? 'shared' : 'apart', degree };
  }
  // The samples have one block each, or take turns along the axis, as after a concatenation.
  const after = elementCount(shape.slice(axis + 1));
  const stride = [(after * shape[axis]!) / counts[0], after].find((each) =>
    uses.every((use, trace) => {
      const size = elementCount(use.shape);
      for (let at = 0; at < size; at += 1) {
        const ofFirstSample =
          Math.floor(at / each / counts[trace]!) * each * counts[0] + (at % each);
        if (!Object.is(use.values[at] ?? use.values[0], values[ofFirstSample])) return false;
      }
      return true;
    }),
  );
  if (stride === undefined)
    return new Obstacle("a constant depends on a sample's place in the batch");
  return { kind: 'apart', degree: 0, stride };
}

function isScaled(values: ArrayLike<number>, original: ArrayLike<number>, factor: number): boolean {
  if (values.length !== original.length) return false;
  for (let at = 0; at < values.length; at += 1) {
    const wanted = original[at]! * factor;
    const isClose = factor !== 1 && Math.abs(values[at]! / wanted - 1) < scalingTolerance;
    if (!isClose && !Object.is(values[at], wanted)) return false;
  }
  return true;
}
