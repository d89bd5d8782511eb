/**
 * Fixes the order of a graph's additions. TensorFlow's AddN begins with the first input whose buffer
 * it can overwrite, so its last bits depend on which other readers of its inputs have finished. A sum
 * of two is the same in either order. Pure.
 */
import type { GraphNode } from './graph-def.ts';
import { isOrdering } from './graph-walks.ts';
import type { Graph } from './trace.ts';

/** AddN adds its inputs in groups of so many. */
const groupSize = 8;

/** Whether a node's result may depend on the order in which the graph's other nodes run. */
function isUnorderedSum({ op, input }: GraphNode): boolean {
  return op === 'AddN' && input.filter((each) => !isOrdering(each)).length > 2;
}

/**
 * Replaces each such node by additions of two, with the bits of an AddN that overwrites no input,
 * as in eager execution. Grappler must not see the result, since it would join them again.
 */
export function withOrderedSums(graph: Graph): Graph {
  const nodes = graph.nodes.flatMap((node) => (isUnorderedSum(node) ? additionsOf(node) : node));
  return { ...graph, nodes };
}

function additionsOf(sum: GraphNode): GraphNode[] {
  const terms = sum.input.filter((each) => !isOrdering(each));
  const awaited = sum.input.filter(isOrdering);
  const additions: GraphNode[] = [];
  const add = (left: string, right: string): string => {
    const isLast = additions.length === terms.length - 2;
    const name = isLast ? sum.name : `${sum.name}/partial${additions.length}`;
    const input = [left, right, ...awaited];
    additions.push({ ...sum, name, op: 'AddV2', input, attr: { T: sum.attr['T']! } });
    return name;
  };
  // The first group has the two to nine terms that whole groups leave over.
  const firstCount = 2 + ((terms.length - 2) % groupSize);
  let total = terms.slice(0, firstCount).reduce(add);
  for (let start = firstCount; start < terms.length; start += groupSize)
    total = add(total, terms.slice(start, start + groupSize).reduce(add));
  return additions;
}
