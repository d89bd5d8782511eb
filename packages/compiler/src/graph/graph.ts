import { type Node, withoutReshape } from './node.ts';

export interface Graph {
  /** All nodes that the outputs need, each after its operands. */
  readonly nodes: readonly Node[];
  readonly outputs: readonly Node[];
}

/**
 * Lists the nodes that some outputs need. They keep the order of `program`, as far as they are in it:
 * a backward pass frees each activation soon after its last use.
 */
export function createGraph(outputs: readonly Node[], program: readonly Node[] = []): Graph {
  const needed = sortTopologically(outputs);
  // A reshape that is reshaped again is not needed, but what it reshapes has to keep its place.
  const placed = program.map(withoutReshape).filter((node) => needed.has(node));
  const ordered = sortTopologically([...placed, ...outputs]);
  return { nodes: [...ordered], outputs };
}

/** Without recursion, since an unrolled recurrent network is deeper than the stack. */
function sortTopologically(roots: readonly Node[]): Set<Node> {
  const sorted = new Set<Node>();
  const opened = new Set<Node>();
  const stack = roots.toReversed();
  while (stack.length > 0) {
    const node = stack.at(-1)!;
    if (opened.has(node)) sorted.add(stack.pop()!);
    else for (const operand of node.operands.toReversed()) stack.push(operand);
    opened.add(node);
  }
  return sorted;
}

/** For each node, those that have it as an operand. */
export function findReaders({ nodes }: Graph): Map<Node, Node[]> {
  const readers = new Map(nodes.map((node): [Node, Node[]] => [node, []]));
  for (const node of nodes)
    for (const operand of new Set(node.operands)) readers.get(operand)!.push(node);
  return readers;
}
