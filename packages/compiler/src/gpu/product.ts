/** Sees a nest as a batch of matrix products, as an implicit GEMM does with a convolution. */
import { createGraph } from '../graph/graph.ts';
import { type Node, uniformWord } from '../graph/node.ts';
import { sizeOf } from '../graph/shape.ts';
import { type Assignment, countOf, type Loop, type Nest } from '../ir/nest.ts';
import { reducers } from '../operators/reductions.ts';
import { foldsIn } from '../passes/cycles.ts';

export interface Factor {
  readonly load: Extract<Assignment, { kind: 'load' }>;
  /** The pointers of that load and of its bounds. */
  readonly pointers: readonly number[];
  /** The loops that move this factor alone: the rows of the product for the first, and else its columns. */
  readonly side: readonly Loop[];
}

export interface Product {
  readonly factors: readonly [Factor, Factor];
  /** The loops that move both factors, or none. */
  readonly batch: readonly Loop[];
  readonly depth: readonly Loop[];
  /** The index of the fold among the assignments. */
  readonly fold: number;
  readonly isTf32: boolean;
}

/** With fewer rows, columns or steps, most of a tile would be padding. */
const leastSide = 8;

/** Undefined for a nest that is no product, or too small a one. */
export function asProduct(nest: Nest): Product | undefined {
  const [fold, ...others] = foldsIn(nest);
  const loads = fold?.operands.map((each) => nest.assignments[each]!) ?? [];
  if (others.length > 0 || loads.length !== 2 || !loads.every((each) => each.kind === 'load'))
    return undefined;
  const pointers = loads.map((load) => [load, ...load.bounds].map(({ pointer }) => pointer));
  const moves = ({ steps }: Loop, factor: number): boolean =>
    pointers[factor]!.some((each) => steps[each] !== 0);
  const [first, second] = loads.map((load, factor) => ({
    load,
    pointers: pointers[factor]!,
    side: nest.loops.filter((loop) => moves(loop, factor) && !moves(loop, 1 - factor)),
  })) as Factor[] as [Factor, Factor];
  const isTf32 = fold!.reducer === reducers.tf32Dot;
  if (!isTf32 && [first.side, second.side, fold!.depth].some((loops) => countOf(loops) < leastSide))
    return undefined;
  return {
    // Neighbouring columns are neighbours in the result.
    factors: first.side.includes(nest.loops.at(-1)!) ? [second, first] : [first, second],
    batch: nest.loops.filter((loop) => moves(loop, 0) === moves(loop, 1)),
    depth: fold!.depth,
    fold: nest.assignments.indexOf(fold!),
    isTf32,
  };
}

/**
 * Has all products that are large enough computed on tensor cores. That changes their bits, so it is
 * decided for the graph of one shard, before several are joined. Returns what has become of each node.
 */
export function withTensorCores(outputs: readonly Node[]): Map<Node, Node> {
  const made = new Map<Node, Node>();
  for (const node of createGraph(outputs).nodes) {
    const copy = { ...node, operands: node.operands.map((each) => made.get(each)!) };
    const isChanged = copy.kind === 'fold' && copy.reducer === reducers.dot && isLarge(copy);
    made.set(node, isChanged ? { ...copy, reducer: reducers.tf32Dot } : copy);
  }
  return made;
}

function isLarge({ shape, operands }: Node): boolean {
  const repeatsOf = (factor: Node): number =>
    factor.kind === 'view' ? sizeOf(shape.filter((_, axis) => factor.axes[axis]!.step === 0)) : 1;
  const depth = sizeOf(operands[0]!.shape.slice(shape.length));
  // A constant factor is no load.
  const isLoad = (factor: Node): boolean => uniformWord(factor) === undefined;
  return operands.every(isLoad) && Math.min(depth, ...operands.map(repeatsOf)) >= leastSide;
}
