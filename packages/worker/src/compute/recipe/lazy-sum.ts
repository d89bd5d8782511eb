/**
 * Sums of shards' gradients that are computed only when they are needed, straight from the memory
 * where a backend has left them. Each gradient is then read once, and the sum is written once. Of an embedding, only the
 * rows that were used are read. The bits are those of `sumInto` on whole arrays, in the same tree.
 */
import {
  addSparse,
  createArenaFor,
  elementCount,
  emptyFlat,
  emptySparse,
  foldSums,
  free,
  type Gradient,
  isSparse,
  isWorthPacking,
  type Ranges,
  type Rounded,
  sumInto,
  writeDense,
} from '@lockstep/shared';
import type { GradientSegment, InPlaceSum, ReaderOf } from '@lockstep/tensorflow';
import type { Offer } from '../inputs/tensors.ts';
import { findUsedRows, sumRows, type Tree, type UsedRows } from './row-sum.ts';

interface Segment {
  readonly size: number;
  /** The length of a row, if the addends are sparse. */
  readonly width: number | undefined;
  readonly tree: Tree;
}

export interface LazySum {
  readonly segments: readonly Segment[];
  /** The number of elements in the tensors and arrays that it keeps alive. */
  readonly heldElements: number;
  /** Memory for the result. */
  readonly offered: Offer | undefined;
  /** Frees the tensors and arrays that the sum keeps alive, but not `result`. */
  readonly release: (result?: Float32Array) => void;
}

export type HostSum = Gradient | LazySum;

export const isLazy = (sum: HostSum): sum is LazySum => 'segments' in sum;

/** Takes over the tensors of a shard's gradient. */
export function holdGradient(
  segments: readonly GradientSegment[],
  readerOf: ReaderOf,
  offered?: Offer,
): LazySum {
  return {
    segments: segments.map(({ size, values, rows }) => ({
      size,
      width: rows && elementCount(values.shape.slice(rows.rank)),
      tree: { read: readerOf(values), rows: rows?.dataSync<'int32'>() },
    })),
    heldElements: segments.reduce((sum, { values }) => sum + values.size, 0),
    offered,
    release() {
      for (const { values, rows } of segments) {
        values.dispose();
        rows?.dispose();
      }
    },
  };
}

const readerOfArray =
  (values: Float32Array) =>
  (into: Float32Array, start: number): void =>
    into.set(values.subarray(start, start + into.length));

/**
 * Takes over the result of a zero-copy pass, whose embedding gradients are still sparse rows. `flat`
 * holds the sum of the shards' gradients, except in the range [start, end) of each of `tables`, which
 * is unwritten. For that range, each shard has an addend: the ids of the rows that it looked up, and
 * a row of `values` for each id, one after the other.
 *
 * Without tables, the result is `flat` itself. Otherwise it is a `LazySum`, and nothing is added yet.
 * Its segments cover `flat` in order: a dense one before each table, the table, and a dense one at the
 * end. Dense segments may be empty. `toFlat` later writes each table: zeros, plus every addend's
 * values at the rows that it names. A row may be named several times.
 *
 * Invariant: the shards' rows are added in the summation tree, so the bits are those of dense
 * gradients. `release` frees `rowMemory` and `flat` once, but not an array that holds the result.
 *
 * Example: `flat` is [1, 2, _, _, _, _, _, _, 9], with a table of three rows of two in [2, 8).
 *
 *     shard 0    rows [2]      values [1, 1]
 *     shard 1    rows [0, 2]   values [5, 6, 10, 10]
 *     segments   2 dense, 6 of the table, 1 dense
 *     toFlat     [1, 2,  5, 6, 0, 0, 11, 11,  9]
 */
export function holdShardSum({
  flat,
  tables,
  rowMemory,
}: Pick<InPlaceSum, 'flat' | 'tables' | 'rowMemory'>): HostSum {
  if (tables.length === 0) return flat;
  const segments: Segment[] = [];
  let done = 0;
  let heldElements = rowMemory.length;
  function addDenseUntil(until: number): void {
    const read = readerOfArray(flat.subarray(done, until));
    segments.push({ size: until - done, width: undefined, tree: { read, rows: undefined } });
    heldElements += until - done;
  }
  for (const { start, end, addends } of tables) {
    addDenseUntil(start);
    const leaves = addends.map(({ values, rows }, index) => ({
      node: { level: 0, index },
      flat: { read: readerOfArray(values), rows },
    }));
    segments.push({
      size: end - start,
      width: addends[0]!.values.length / addends[0]!.rows.length,
      tree: foldSums<Tree>(leaves, leaves.length, (left, right) => ({ left, right })),
    });
    done = end;
  }
  addDenseUntil(flat.length);
  let isReleased = false;
  return {
    segments,
    heldElements,
    offered: () => flat,
    release(result) {
      if (!isReleased) [rowMemory, flat].filter((each) => each !== result).forEach(free);
      isReleased = true;
    },
  };
}

/** Returns undefined unless both are lazy, and are cut into the same segments. */
export function addLazily(left: HostSum, right: HostSum): LazySum | undefined {
  if (!isLazy(left) || !isLazy(right)) return undefined;
  const isAlike = left.segments.every(
    ({ size, width }, index) =>
      size === right.segments[index]?.size && width === right.segments[index].width,
  );
  if (!isAlike) return undefined;
  return {
    segments: left.segments.map((segment, index) => ({
      ...segment,
      tree: { left: segment.tree, right: right.segments[index]!.tree },
    })),
    heldElements: left.heldElements + right.heldElements,
    offered: left.offered,
    release(result) {
      left.release(result);
      right.release(result);
    },
  };
}

/** Adds and rounds as `sumInto` does. Neither argument may be used afterwards. */
export function addGradients(left: Gradient, right: Gradient, rounded: Rounded): Gradient {
  if (isSparse(left) && isSparse(right)) {
    const sum = addSparse(left, right);
    return isWorthPacking(sum.ranges, sum.length) ? sum : toFlat(sum);
  }
  const [sum, addend] = [toFlat(left), toFlat(right)];
  sumInto(sum, [sum, addend], rounded);
  free(addend);
  return sum;
}

/** Returns a sum as a dense array, and frees its tensors or its sparse form. */
export function toFlat(sum: HostSum): Float32Array {
  const gradient = isLazy(sum) ? compute(sum, false) : sum;
  if (!isSparse(gradient)) return gradient;
  const flat = writeDense(emptyFlat(gradient.length), gradient);
  free(gradient.packed);
  return flat;
}

/** Computes a sum if it is lazy, and frees its tensors. The result is sparse if few rows were used. */
export const toGradient = (sum: HostSum): Gradient => (isLazy(sum) ? compute(sum, true) : sum);

function compute({ segments, offered, release }: LazySum, mayBeSparse: boolean): Gradient {
  let flat: Float32Array | undefined;
  try {
    const length = segments.reduce((total, { size }) => total + size, 0);
    const usedRows = segments.map(({ size, width, tree }) =>
      width === undefined ? undefined : findUsedRows(tree, size / width, width),
    );
    const ranges = mayBeSparse ? rangesOf(segments, usedRows) : undefined;
    const sparse =
      ranges && isWorthPacking(ranges, length) ? emptySparse(ranges, length) : undefined;
    flat = sparse?.values ?? offered?.(length) ?? emptyFlat(length);
    let end = 0;
    for (const [index, { size, width, tree }] of segments.entries()) {
      const used = usedRows[index];
      const start = end;
      end += sparse && used ? used.count * width! : size;
      const target = flat.subarray(start, end);
      if (width === undefined) writeSum(target, tree);
      else {
        const values = sumRows(tree, size / width, width, used);
        if (values.length === target.length) target.set(values);
        else writeDense(target, { ranges: used!.ranges, values });
      }
    }
    return sparse ?? flat;
  } finally {
    release(flat);
  }
}

/** The ranges of a whole gradient, outside which it is +0. */
function rangesOf(
  segments: readonly Segment[],
  usedRows: readonly (UsedRows | undefined)[],
): Ranges {
  const lists = segments.map(
    ({ size }, index) => usedRows[index]?.ranges ?? Uint32Array.of(0, size),
  );
  const ranges = new Uint32Array(lists.reduce((total, { length }) => total + length, 0));
  let [count, start] = [0, 0];
  for (const [index, list] of lists.entries()) {
    for (let at = 0; at < list.length; at += 1) ranges[count++] = start + list[at]!;
    start += segments[index]!.size;
  }
  return ranges;
}

function writeSum(target: Float32Array, tree: Tree): void {
  if ('read' in tree) return tree.read(target, 0);
  for (let start = 0; start < target.length; start += blockLength)
    target.set(sumBlock(tree, start, Math.min(blockLength, target.length - start), 0), start);
}

/** Few enough elements for the processor's cache. */
const blockLength = 2 ** 14;
/** A block for each level of the tree, in a memory where `sumInto` adds without copying. */
const blocks: Float32Array[] = [];
let allocate: ((length: number) => Float32Array) | undefined;

function sumBlock(tree: Tree, start: number, length: number, depth: number): Float32Array {
  if ('read' in tree) {
    allocate ??= createArenaFor([16 * blockLength]);
    const block = (blocks[depth] ??= allocate(blockLength)).subarray(0, length);
    tree.read(block, start);
    return block;
  }
  const sum = sumBlock(tree.left, start, length, depth);
  sumInto(sum, [sum, sumBlock(tree.right, start, length, depth + 1)]);
  return sum;
}
