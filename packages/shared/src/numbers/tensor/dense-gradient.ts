/**
 * Gives sparse gradients the dense form that optimizers read. Its memory is kept between rounds, so
 * only the ranges of the last gradient have to be cleared.
 */
import { createArenaFor } from '../kernels/workspace.ts';
import { type Gradient, isSparse, type Ranges, writeRanges } from './sparse-flat.ts';

export interface DenseGradient {
  readonly flat: Float32Array;
  /** If present, `flat` is +0 outside these, and has to remain so. */
  readonly ranges?: Ranges;
}

/** The result is valid until the next call. */
export type MakeDense = (gradient: Gradient) => DenseGradient;

export function createMakeDense(): MakeDense {
  let memory: Float32Array = new Float32Array(0);
  let ranges: Ranges = new Uint32Array(0);
  return (gradient) => {
    if (!isSparse(gradient)) return { flat: gradient };
    const { length } = gradient;
    if (memory.length < length) memory = createArenaFor([length])(length);
    else for (let at = 0; at < ranges.length; at += 2) memory.fill(0, ranges[at], ranges[at + 1]);
    ranges = gradient.ranges.slice();
    writeRanges(memory, gradient);
    return { flat: memory.subarray(0, length), ranges };
  };
}
