/**
 * Finds the nodes that can be computed where they are needed: in an output, or in their place within
 * a concatenation. Joining gradients or time steps, and padding an image, then copy nothing.
 */
import { contiguous, type Layout, reshapeLayout, temporary } from '../../ir/layout.ts';
import type { Graph } from '../../graph/graph.ts';
import { type Node, type NodeOf, withoutReshape } from '../../graph/node.ts';
import { type Shape, sizeOf } from '../../graph/shape.ts';

/** Memory for the elements of a node, under a shape that may be another than the node's. */
export interface Home {
  readonly layout: Layout;
  readonly shape: Shape;
}

export function outputHome({ shape }: Node, index: number): Home {
  return { layout: contiguous({ kind: 'output', index, size: sizeOf(shape) }, shape), shape };
}

/** The home of each part of a concatenation. */
export function partHomes({ operands, axis }: NodeOf<'concat'>, whole: Layout): Home[] {
  let start = 0;
  return operands.map(({ shape }) => {
    const offset = whole.offset + start * whole.strides[axis]!;
    start += shape[axis]!;
    return { layout: { ...whole, offset }, shape };
  });
}

/**
 * A node that is wanted in several places gets the last of them. Every concatenation gets a home of
 * its own shape, except one that `mayStayOut` of memory and is wanted in no other.
 */
export function findHomes(
  { nodes, outputs }: Graph,
  ofOutputs: readonly Home[],
  mayStayOut: (node: NodeOf<'concat'>) => boolean,
): Map<Node, Home> {
  const homes = new Map<Node, Home>();
  const offer = (node: Node, home: Home): void => {
    if (!homes.has(withoutReshape(node))) homes.set(withoutReshape(node), home);
  };
  outputs.forEach((output, index) => offer(output, ofOutputs[index]!));
  for (const node of nodes.toReversed()) {
    if (node.kind !== 'concat') continue;
    const { shape } = node;
    const home = homes.get(node);
    if (home === undefined && mayStayOut(node)) continue;
    const layout = (home && reshapeLayout(home.layout, home.shape, shape)) ?? temporary(shape);
    homes.set(node, { layout, shape });
    partHomes(node, layout).forEach((part, index) => offer(node.operands[index]!, part));
  }
  return homes;
}
