/**
 * Moves element-wise nodes up to their last operand, which is then still in registers or in the
 * cache. So a weight's gradient is finished where the backward pass has reached it, and not at the
 * end, where all gradients are joined. Outputs that join others move too: a bucket of gradients can
 * then be sent while the rest is computed.
 */
import type { Graph } from '../graph/graph.ts';
import { type Node, withoutReshape } from '../graph/node.ts';

export function hoist({ nodes, outputs }: Graph): Graph {
  /** When each node is computed. What needs no computing is there from the beginning. */
  const times = new Map<Node, number>();
  const beginning = -1;
  const returned = new Set(outputs.map(withoutReshape));
  nodes.forEach((node, position) => {
    const ready = node.operands.reduce((last, each) => Math.max(last, times.get(each)!), beginning);
    const isFree = ['input', 'constant', 'reshape', 'view'].includes(node.kind);
    const moves = node.kind === 'map' || (node.kind === 'concat' && returned.has(node));
    // A function of the weights alone would take memory from the beginning on.
    times.set(node, isFree || (moves && ready !== beginning) ? ready : position);
  });
  return { nodes: nodes.toSorted((left, right) => times.get(left)! - times.get(right)!), outputs };
}
