/** Finds the nodes that `fuse.ts` should not leave to their readers to compute. */
import { findReaders, type Graph } from '../../graph/graph.ts';
import { type Node, withoutReshape } from '../../graph/node.ts';
import { sizeOf, sumOf } from '../../graph/shape.ts';

/**
 * A node that is read by one nest, however often, can be computed in that nest. Returns the others,
 * and the folds that would wait for that nest at too high a price. `stored`: nodes that end a nest.
 */
export function findShared(graph: Graph, stored: Pick<ReadonlySet<Node>, 'has'>): Set<Node> {
  const readers = findReaders(graph);
  const shared = new Set<Node>();
  /** For each node, the one in whose nest it is computed. */
  const ends = new Map<Node, Node>();
  /** The number of folds from each node to the graph's end. */
  const foldsLeft = new Map<Node, number>();
  let foldCount = 0;
  const endsOf = (node: Node): Node[] =>
    readers.get(node)!.flatMap((reader) => {
      if (reader.kind === 'reshape') return endsOf(reader);
      return reader.kind === 'map' ? ends.get(reader)! : reader;
    });
  for (const node of graph.nodes.toReversed()) {
    foldsLeft.set(node, (foldCount += Number(node.kind === 'fold')));
    if (node.kind === 'reshape') continue;
    const [first = node, ...others] = stored.has(node) ? [] : endsOf(node);
    const waits = node.kind === 'fold' && foldsLeft.get(first)! < foldCount - 1;
    if (others.some((end) => end !== first) || (waits && readsMoreThanItWrites(node)))
      shared.add(node);
    ends.set(node, shared.has(node) ? node : first);
  }
  return shared;
}

/** While such a fold waits, its operands stay alive, and leave the cache. */
function readsMoreThanItWrites({ operands, shape }: Node): boolean {
  const sources = operands.map((each) => (each.kind === 'view' ? each.operands[0]! : each));
  return sumOf(sources.map((each) => sizeOf(withoutReshape(each).shape))) > sizeOf(shape);
}
