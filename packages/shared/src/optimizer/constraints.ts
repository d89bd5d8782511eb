/**
 * Constraints of weights, applied after each update: those of tfjs-layers, with its epsilon. Sums
 * are in float64 and in the order of the elements, and each weight is rounded once: the same bits
 * on every machine.
 */
import { inParts, type Chunked } from '../numbers/chunked.ts';
import { elementCount } from '../numbers/shape.ts';
import type { Constraint, Layout } from '../numbers/tensor/manifest.ts';

const epsilon = 1e-7;

export function* constrain({ parameters }: Layout, weights: Float32Array): Chunked<void> {
  for (const { constraint, shape, offset } of parameters) {
    if (constraint === undefined) continue;
    const values = weights.subarray(offset, offset + elementCount(shape));
    if (constraint.kind === 'norm') yield* boundNorms(values, shape, constraint);
    else if (constraint.kind === 'clip') yield* clip(values, constraint.min, constraint.max);
    else yield* clip(values, 0, Infinity);
  }
}

function clip(values: Float32Array, min: number, max: number): Chunked<void> {
  return inParts(values.length, (start, end) => {
    for (let index = start; index < end; index += 1)
      values[index] = Math.min(max, Math.max(min, values[index]!));
  });
}

function* boundNorms(
  values: Float32Array,
  shape: readonly number[],
  { min, max, rate, axis }: Extract<Constraint, { kind: 'norm' }>,
): Chunked<void> {
  const along = shape[axis]!;
  const inner = elementCount(shape.slice(axis + 1));
  const squares = new Float64Array(values.length / along);
  yield* inRows(values.length, along, inner, (start, end, norm, step) => {
    for (let index = start, at = norm; index < end; index += 1, at += step)
      squares[at]! += values[index]! * values[index]!;
  });
  const scales = squares.map((square) => {
    const norm = Math.sqrt(square);
    const wanted = Math.min(max, Math.max(min, norm));
    // TF.js would move these too, by its epsilon.
    if (wanted === norm) return 1;
    return (rate * wanted + (1 - rate) * norm) / (norm + epsilon);
  });
  yield* inRows(values.length, along, inner, (start, end, norm, step) => {
    for (let index = start, at = norm; index < end; index += 1, at += step)
      values[index] = values[index]! * scales[at]!;
  });
}

/**
 * Calls `work` for each run of adjacent weights: `norm` is the index of the first one's norm, the
 * next one's is `norm + step`.
 */
function* inRows(
  length: number,
  along: number,
  inner: number,
  work: (start: number, end: number, norm: number, step: number) => void,
): Chunked<void> {
  // Where the elements of a norm lie side by side, they are a row.
  const [rowLength, step] = inner === 1 ? [along, 0] : [inner, 1];
  yield* inParts(length, (from, to) => {
    for (let start = from; start < to;) {
      const row = Math.floor(start / rowLength);
      const end = Math.min(to, (row + 1) * rowLength);
      work(
        start,
        end,
        inner === 1 ? row : Math.floor(row / along) * inner + start - row * inner,
        step,
      );
      start = end;
    }
  });
}
