/**
 * Cuts the graph of a phase into pieces, each of which completes one bucket of the gradient. Pure.
 *
 * Buckets come in the order of their depth in the graph, which is how far the backward pass must go
 * for them. Every node belongs to the first piece that needs it.
 */
import { type Bounds, bucketsOf, overlaps } from '@lockstep/shared';
import type { TensorType } from '../../binding/graphs.ts';
import { createBuilder } from '../accelerator/graph-builder.ts';
import type { GraphNode } from '../compile/graph-def.ts';
import {
  ancestors,
  dependents,
  depthsOf,
  isOrdering,
  nodeOf,
  placeholderFor,
  pruned,
} from '../compile/graph-walks.ts';
import type { Graph } from '../compile/trace.ts';

export interface Piece {
  readonly bucket: Bounds;
  /**
   * Takes the inputs of the whole graph, then `takes`. Returns its bucket, then `gives`; the first
   * piece returns the loss and the metrics between them.
   */
  readonly graph: Graph;
  /** Tensors of earlier pieces, and for later ones, by their names in the whole graph. */
  readonly takes: readonly string[];
  readonly gives: readonly string[];
}

/**
 * Cuts a graph whose outputs are the loss and the metrics, followed by the parts of the gradient,
 * flat and of these `sizes`. `typesOf`: finds the types of a graph's outputs.
 */
export function cutBackward(
  whole: Graph,
  sizes: readonly number[],
  typesOf: (graph: Graph) => readonly TensorType[],
): Piece[] {
  const { inputs } = whole;
  const nodes = [...whole.nodes];
  const scalars = whole.outputs.slice(0, -sizes.length);
  const added = addBuckets(nodes, whole.outputs.slice(-sizes.length), sizes);
  const depths = depthsOf(nodes);
  const buckets = added
    .toSorted((left, right) => depths.get(left.output)! - depths.get(right.output)!)
    .map((each) => ({ ...each, needed: ancestors(nodes, [each.output, ...scalars]) }));
  const placeholders = inputs.filter((name) => name !== undefined);
  // Constants are in each piece that needs them.
  const computed = dependents(nodes, placeholders);
  for (const name of placeholders) computed.delete(name);
  const owners = new Map(
    [...computed].map((name) => [name, buckets.findIndex(({ needed }) => needed.has(name))]),
  );
  const isBefore = (source: string, piece: number): boolean =>
    (owners.get(nodeOf(source)) ?? piece) < piece;
  const taken = buckets.map((_, piece) => {
    const own = nodes.filter(({ name }) => owners.get(name) === piece);
    const sources = new Set(own.flatMap(({ input }) => input));
    return [...sources].filter((source) => isBefore(source, piece) && !isOrdering(source));
  });
  const crossing = [...new Set(taken.flat())];
  const types = typesOf({ nodes, inputs, outputs: crossing });
  const standIns = new Map(
    crossing.map((source, index) => [source, placeholderFor(source, types[index]!)]),
  );
  return buckets.map(({ bucket, output }, piece) => {
    const takes = taken[piece]!;
    const gives = crossing.filter((source) => owners.get(nodeOf(source)) === piece);
    const handed = takes.map((source) => standIns.get(source)!);
    // Earlier pieces have run, so nothing needs to wait for their nodes.
    const rewired = (source: string): string[] => {
      if (!isBefore(source, piece)) return [source];
      return isOrdering(source) ? [] : [standIns.get(source)!.name];
    };
    const own = nodes
      .filter(({ name }) => (owners.get(name) ?? piece) === piece)
      .map((node) => ({ ...node, input: node.input.flatMap(rewired) }));
    const graph = pruned({
      nodes: [...handed, ...own],
      inputs: [...inputs, ...handed.map(({ name }) => name)],
      outputs: [output, ...(piece === 0 ? scalars : []), ...gives],
    });
    return { bucket, graph, takes, gives };
  });
}

/** Adds a node for each bucket, which joins its share of the gradient's parts. */
function addBuckets(
  nodes: GraphNode[],
  parts: readonly string[],
  sizes: readonly number[],
): { readonly bucket: Bounds; readonly output: string }[] {
  const { op, concat, slice } = createBuilder(nodes);
  let length = 0;
  const ranges = sizes.map((size, index) => ({
    part: parts[index]!,
    start: length,
    end: (length += size),
  }));
  return bucketsOf(length).map((bucket) => {
    const shares = ranges
      .filter((range) => overlaps(range, bucket))
      .map(({ part, start, end }) => {
        const from = Math.max(start, bucket.start);
        const count = Math.min(end, bucket.end) - from;
        return count === end - start ? part : slice(part, from - start, count);
      });
    return { bucket, output: op('Identity', [concat(shares)]) };
  });
}
