/**
 * The gradient of a tensor from which a loop takes many slices, such as one for each time step. TF.js
 * pads the gradient of each slice to the whole tensor and adds them all, which takes the square of the
 * length in time and memory. Here they are put side by side, and added only where they overlap. The
 * same goes for rows that a loop gathers, whose gradients become one scatter. Pure.
 */
import {
  apply,
  concat,
  filled,
  narrow,
  type Node,
  reshape,
  scatterAdd,
  withoutReshape,
} from '@lockstep/compiler';
import type { TranslateKernel } from './kernels/index.ts';
import type { Typed } from './kernels/rule.ts';

/** Fewer slices are added as they come, which fuses better with what computes them. */
const fewestSlices = 16;

/** A tensor that is padded with zeros along one axis, where it begins at `start`. */
interface Slice {
  readonly node: Node;
  readonly axis: number;
  readonly start: number;
}

/** A sum as a list from its last term back, so that adding a term copies nothing. */
interface Sum {
  readonly term: Slice | Node;
  readonly earlier: Sum | undefined;
  readonly sliceCount: number;
}

interface Padding {
  readonly paddings: readonly (readonly [number, number])[];
  readonly constantValue: number;
}

const isSlice = (term: Slice | Node): term is Slice => 'node' in term;

/** A node, and the reshapes and views that it is made of, down to the node that computes its elements. */
const chainOf = (node: Node): Node[] =>
  node.kind === 'reshape' || node.kind === 'view' ? [node, ...chainOf(node.operands[0]!)] : [node];

/** Whether a term is the gradient of a gather, which TF.js may have transposed. */
const isScatter = (node: Node): boolean => chainOf(node).at(-1)!.kind === 'scatterAdd';

/** Makes one scatter of all that are reshaped and viewed alike. */
function joinScatters(terms: readonly Node[]): Node[] {
  const groups = new Map<string, Node[][]>();
  for (const chain of terms.map(chainOf)) {
    const key = JSON.stringify(chain.map((node) => ({ ...node, operands: [], origin: undefined })));
    (groups.get(key) ?? groups.set(key, []).get(key)!).push(chain);
  }
  return [...groups.values()].map((chains) => {
    const joined = (operand: number): Node =>
      concat(
        chains.map((chain) => chain.at(-1)!.operands[operand]!),
        1,
      );
    const [first] = chains as [Node[]];
    const scatter = scatterAdd(joined(0), joined(1), first.at(-1)!.shape[1]!);
    return first
      .slice(0, -1)
      .reduceRight((source, node) => ({ ...node, operands: [source] }), scatter);
  });
}

function extend(earlier: Sum | undefined, term: Slice | Node): Sum {
  return {
    term,
    earlier,
    sliceCount: (earlier?.sliceCount ?? 0) + Number(isSlice(term) || isScatter(term)),
  };
}

function asSlice(node: Node, { paddings, constantValue }: Padding): Slice | undefined {
  const axes = paddings.flatMap(([before, after], axis) => (before + after > 0 ? axis : []));
  if (constantValue !== 0 || axes.length !== 1) return undefined;
  return { node, axis: axes[0]!, start: paddings[axes[0]!]![0] };
}

const add = (left: Node, right: Node): Node => apply('add', left, right);

function joinSlices(slices: readonly Slice[], axis: number, shape: readonly number[]): Node {
  const endOf = ({ node, start }: Slice): number => start + node.shape[axis]!;
  const edges = [0, shape[axis]!, ...slices.flatMap((slice) => [slice.start, endOf(slice)])];
  const cuts = [...new Set(edges)].sort((left, right) => left - right);
  const indices = new Map(cuts.map((cut, index) => [cut, index]));
  const lengthAt = (index: number): number => cuts[index + 1]! - cuts[index]!;
  const pieces = cuts.slice(1).map((): Node[] => []);
  for (const slice of slices)
    for (let index = indices.get(slice.start)!; cuts[index]! < endOf(slice); index += 1)
      pieces[index]!.push(narrow(slice.node, axis, cuts[index]! - slice.start, lengthAt(index)));
  const sums = pieces.map((terms, index) =>
    terms.length === 0 ? filled(0, shape.with(axis, lengthAt(index))) : terms.reduce(add),
  );
  return concat(sums, axis);
}

function addUp(last: Sum, shape: readonly number[]): Node {
  const terms: (Slice | Node)[] = [];
  for (let sum: Sum | undefined = last; sum !== undefined; sum = sum.earlier) terms.push(sum.term);
  const slices = terms.toReversed().filter(isSlice);
  const joined = [...new Set(slices.map(({ axis }) => axis))].map((axis) =>
    joinSlices(
      slices.filter((slice) => slice.axis === axis),
      axis,
      shape,
    ),
  );
  const others = terms.flatMap((term) => (isSlice(term) ? [] : term));
  const scatters = joinScatters(others.toReversed().filter(isScatter));
  return [...others.filter((term) => !isScatter(term)), ...scatters, ...joined].reduce(add);
}

/** Wraps the translator of one recording. Sums of padded slices are rewritten when they are used. */
export function joiningSlices(translate: TranslateKernel): TranslateKernel {
  /** The sums that only additions have used. To those that follow another use, a sum is one term. */
  const sums = new Map<Node, Sum>();
  const rewritten = new Map<Node, Node>();

  function resolve({ node, dtype }: Typed): Typed {
    const source = withoutReshape(node);
    const sum = sums.get(source);
    sums.delete(source);
    if (sum !== undefined && sum.sliceCount >= fewestSlices)
      rewritten.set(source, addUp(sum, source.shape));
    return {
      node: rewritten.has(source) ? reshape(rewritten.get(source)!, node.shape) : node,
      dtype,
    };
  }

  /** The sum that an addition continues. */
  function continueSum(left: Typed, right: Typed): Sum | undefined {
    const [earlier, next] = [sums.get(left.node), sums.get(right.node)];
    const isWorthListing = (earlier ?? next) !== undefined || isScatter(right.node);
    if (!isWorthListing || left.node.shape.join() !== right.node.shape.join()) return undefined;
    const term = next !== undefined && next.earlier === undefined ? next.term : resolve(right).node;
    return extend(earlier ?? extend(undefined, resolve(left).node), term);
  }

  return (name, call, inputs) => {
    const [x, other] = inputs as [Typed, Typed];
    const isFloat = inputs.every(({ dtype }) => dtype === 'float32');
    const slice =
      isFloat && name === 'PadV2' && asSlice(resolve(x).node, call.attributes as Padding);
    const sum = slice
      ? extend(undefined, slice)
      : isFloat && name === 'Add' && continueSum(x, other);
    const results = translate(name, call, name === 'Add' && sum ? inputs : inputs.map(resolve));
    if (sum && results !== undefined) sums.set(results[0]!.node, sum);
    return results;
  };
}
