/**
 * Sums of shards' gradients that are computed only when they are needed, straight from TensorFlow's
 * memory. Each gradient is then read once, and the sum is written once. Of an embedding, only the
 * rows that were used are read. The bits are those of `sumInto` on whole arrays, in the same tree.
 */
import {
  createArenaFor,
  elementCount,
  emptyFlat,
  foldSums,
  openRowSums,
  sumInto,
} from '@lockstep/shared';
import type { Backend, GradientSegment } from '@lockstep/tensorflow';
import type { Offer } from '../inputs/tensors.ts';

/** A `GradientSegment` of one shard. */
interface Addend {
  readonly read: (into: Float32Array, start: number) => void;
  readonly rows: Int32Array | undefined;
}

type Tree = Addend | { readonly left: Tree; readonly right: Tree };

interface Segment {
  readonly size: number;
  /** The length of a row, if the addends are sparse. */
  readonly width: number | undefined;
  readonly tree: Tree;
}

export interface LazySum {
  readonly segments: readonly Segment[];
  /** The number of elements in the tensors that it keeps alive. */
  readonly heldElements: number;
  /** Memory for the result. */
  readonly offered: Offer | undefined;
  readonly release: () => void;
}

export type HostSum = Float32Array | LazySum;

export const isLazy = (sum: HostSum): sum is LazySum => !ArrayBuffer.isView(sum);

/** Takes over the tensors of a shard's gradient. */
export function holdGradient(
  segments: readonly GradientSegment[],
  readerOf: NonNullable<Backend['readerOf']>,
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
    release() {
      left.release();
      right.release();
    },
  };
}

/** Computes a sum if it is lazy, and frees its tensors. */
export function toFlat(sum: HostSum): Float32Array {
  if (!isLazy(sum)) return sum;
  try {
    const length = sum.segments.reduce((total, { size }) => total + size, 0);
    const flat = sum.offered?.(length) ?? emptyFlat(length);
    let end = 0;
    for (const { size, width, tree } of sum.segments) {
      const target = flat.subarray(end, (end += size));
      if (width !== undefined) writeRows(target, tree, width);
      else if ('read' in tree) tree.read(target, 0);
      else
        for (let start = 0; start < size; start += blockLength)
          target.set(sumBlock(tree, start, Math.min(blockLength, size - start), 0), start);
    }
    return flat;
  } finally {
    sum.release();
  }
}

/** Writes the sum of the sparse gradients of some shards, from the start of `target` on, and frees their tensors. */
export function writeTable(
  target: Float32Array,
  addends: readonly GradientSegment[],
  readerOf: NonNullable<Backend['readerOf']>,
): void {
  const offered: Offer = (length) => target.subarray(0, length);
  const leaves = addends.map((addend, index) => ({
    node: { level: 0, index },
    flat: holdGradient([addend], readerOf, offered),
  }));
  toFlat(foldSums(leaves, leaves.length, (left, right) => addLazily(left, right)!));
}

/** Few enough elements for the processor's cache. */
const blockLength = 2 ** 14;
/** A block for each level of the tree, in a memory where `sumInto` adds in place. */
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

const addendsOf = (tree: Tree): Addend[] =>
  'read' in tree ? [tree] : [...addendsOf(tree.left), ...addendsOf(tree.right)];

/** Writes the sum of sparse addends as a whole table. If they use few rows, they are added in tables of those. */
function writeRows(table: Float32Array, tree: Tree, width: number): void {
  const addends = addendsOf(tree);
  const height = table.length / width;
  const places = markUsedRows(addends, height);
  const isDense = addends.reduce((count, { rows }) => count + rows!.length, 0) >= height;
  const used = isDense ? undefined : numberUsedRows(places);
  // A tree needs a table for each binary digit of its number of leaves.
  const sums = openRowSums(32 - Math.clz32(addends.length), used?.length ?? height, width);
  function sum(node: Tree, depth: number): void {
    if ('read' in node)
      return sums.scatter(depth, isDense ? node.rows! : lookUp(places, node.rows!), node.read);
    sum(node.left, depth);
    sum(node.right, depth + 1);
    sums.add(depth, depth + 1);
  }
  sum(tree, 0);
  const values = sums.valuesOf(0);
  if (used === undefined) return table.set(values);
  // Filling bytes is faster than filling floats.
  new Uint8Array(table.buffer, table.byteOffset, table.byteLength).fill(0);
  // Neighbouring rows are copied together.
  for (let start = 0, end = 1; end <= used.length; end += 1) {
    if (end < used.length && used[end] === used[end - 1]! + 1) continue;
    table.set(values.subarray(start * width, end * width), used[start]! * width);
    start = end;
  }
}

/** Returns 1 for each row that is used. Throws for an index outside the table. */
function markUsedRows(addends: readonly Addend[], height: number): Int32Array {
  const places = new Int32Array(height);
  for (const { rows } of addends)
    for (let index = 0; index < rows!.length; index += 1) {
      const row = rows![index]!;
      if (row >= height) throw new Error(`the index ${row} is outside a table of ${height} rows`);
      if (row >= 0) places[row] = 1;
    }
  return places;
}

/** Returns the marked rows in ascending order, and replaces each mark by its place in that list. */
function numberUsedRows(places: Int32Array): number[] {
  const used: number[] = [];
  for (let row = 0; row < places.length; row += 1)
    if (places[row] === 1) places[row] = used.push(row) - 1;
  return used;
}

function lookUp(places: Int32Array, rows: Int32Array): Int32Array {
  const found = new Int32Array(rows.length);
  for (let index = 0; index < rows.length; index += 1) found[index] = places[rows[index]!] ?? -1;
  return found;
}
