/**
 * Cuts a long sum of products into blocks, also known as split-K. The gradient of a weight has few
 * results, each a sum over all samples and pixels, and as single chains they would leave a GPU idle.
 * The cut reads shapes alone, so a CPU adds in the same order.
 */
import {
  axesOf,
  concat,
  fold,
  type Node,
  type NodeOf,
  reshape,
  view,
  type ViewAxis,
} from '../graph/node.ts';
import { sizeOf } from '../graph/shape.ts';
import { transpose } from './movement.ts';
import { longestChain, pieceLength, reduce, reducers } from './reductions.ts';

const leastDepth = 2048;

/** The totals of the blocks go through memory, so shorter blocks would slow a CPU down. */
const shortestBlock = 512;
const mostTotals = 2 ** 22;

export type View = Pick<NodeOf<'view'>, 'axes' | 'start'>;

/** Takes `size` elements along an axis of a view, from `first` on. */
export function narrowed({ axes, start }: View, axis: number, first: number, size: number): View {
  const { source, step } = axes[axis]!;
  return {
    axes: axes.with(axis, { size, source, step }),
    start: step === 0 ? start : start.with(source, start[source]! + first * step),
  };
}

/**
 * Makes each result of a fold the sum of several chains, each over neighbouring steps of its depth.
 * Their number follows from the depth and from `results`.
 *
 * Example: a depth of [6, 1000] in 3 blocks is three chains over [2, 1000], and in 12 blocks it is
 * twelve over [1, 500]. Steps that are left over make a last, shorter block.
 */
export function inBlocks(product: Node, results = sizeOf(product.shape)): Node {
  const { shape, operands } = product;
  const depth = operands[0]!.shape.slice(shape.length);
  const wanted = Math.floor(Math.min(sizeOf(depth) / shortestBlock, mostTotals / results));
  if (sizeOf(depth) < leastDepth || wanted < 2) return product;
  // The axes before `cut` have a block for each of their steps.
  const cut = depth.findIndex((_, axis) => 2 * sizeOf(depth.slice(0, axis + 1)) > wanted);
  const [axis, size, outer] = [shape.length + cut, depth[cut]!, sizeOf(depth.slice(0, cut))];
  const length = pieceLength(size, Math.min(size, Math.ceil((size * outer) / wanted)));

  /** The totals [outer, count, ...shape] of `count` blocks of `steps`, from the step `first` on. */
  function totalsOf(first: number, count: number, steps: number): Node {
    const factors = operands.map((operand) => {
      const whole =
        operand.kind === 'view' ? operand : { axes: axesOf(operand), start: zeros(operand) };
      const { axes, start } = narrowed(whole, axis, first, steps);
      const blocks: ViewAxis = { ...axes[axis]!, size: count, step: axes[axis]!.step * steps };
      return view(
        operand.kind === 'view' ? operand.operands[0]! : operand,
        [...axes.slice(shape.length, axis), blocks, ...axes.toSpliced(shape.length, cut)],
        start,
      );
    });
    return reshape(fold(reducers.dot, factors, depth.length - cut), [outer, count, sizeOf(shape)]);
  }
  const rest = size % length;
  const totals = concat(
    [
      totalsOf(0, (size - rest) / length, length),
      ...(rest ? [totalsOf(size - rest, 1, rest)] : []),
    ],
    1,
  );
  const blocks = outer * totals.shape[1]!;
  // The order of `reduce` depends on the number of results, and that of one chain does not.
  const sums =
    blocks > longestChain
      ? reduce(reducers.sum, totals, [0, 1])
      : fold(reducers.sum, [transpose(totals, [2, 0, 1])], 2);
  return reshape(sums, shape);
}

const zeros = ({ shape }: Node): number[] => shape.map(() => 0);
