/**
 * Computes a graph for several sets of inputs at once, as `jax.vmap` does: what depends on those
 * inputs gets a new first axis. A product then reads its weights once for all sets. No fold goes along
 * the new axis, so each set has the bits that it has alone.
 */
import { findReaders, type Graph } from './graph.ts';
import {
  along,
  concat,
  gather,
  type Node,
  type NodeOf,
  repeated,
  reshape,
  scatterAdd,
  view,
} from './node.ts';
import { range, sizeOf, sumOf } from './shape.ts';

export interface Replicated {
  /** For each set of inputs, the graph's outputs. */
  readonly outputs: readonly (readonly Node[])[];
  /** The new nodes, in the order of the graph. */
  readonly program: readonly Node[];
}

/** `inputsFor` returns an input's node in each set, or undefined if all sets share it. */
export function replicate(
  graph: Graph,
  count: number,
  inputsFor: (input: NodeOf<'input'>) => readonly Node[] | undefined,
): Replicated {
  const stackedInput = (node: NodeOf<'input'>): Node | undefined => {
    const inputs = inputsFor(node);
    return inputs && stack(inputs);
  };
  const { ofSet, program } = stackNodes(graph, count, stackedInput, findTail(graph));
  return {
    outputs: range(count).map((set) => graph.outputs.map((node) => ofSet(node, set))),
    program,
  };
}

/**
 * As `replicate`, but the sets lie along a new first axis of the outputs, and of those inputs for which
 * `isBatched` holds.
 */
export function batch(
  graph: Graph,
  count: number,
  isBatched: (input: NodeOf<'input'>) => boolean,
): { readonly outputs: readonly Node[]; readonly program: readonly Node[] } {
  const stackedInput = (node: NodeOf<'input'>): Node | undefined =>
    isBatched(node) ? { ...node, shape: [count, ...node.shape] } : undefined;
  const { ofAll, program } = stackNodes(graph, count, stackedInput, new Set());
  return { outputs: graph.outputs.map(ofAll), program };
}

const stack = (parts: readonly Node[]): Node =>
  concat(
    parts.map((part) => reshape(part, [1, ...part.shape])),
    0,
  );

/** Gives a first axis to all that depends on a stacked input. The nodes of `tail` stay apart. */
function stackNodes(
  graph: Graph,
  count: number,
  stackedInput: (input: NodeOf<'input'>) => Node | undefined,
  tail: ReadonlySet<Node>,
) {
  const stacked = new Map<Node, Node>();
  const apart = new Map<Node, readonly Node[]>();
  const program: Node[] = [];
  const varies = (node: Node): boolean => stacked.has(node) || apart.has(node);

  function ofAll(node: Node): Node {
    if (stacked.has(node)) return stacked.get(node)!;
    if (node.kind === 'view')
      return view(node.operands[0]!, [repeated(count), ...node.axes], node.start);
    return view(node, [repeated(count), ...node.shape.map((size, axis) => along(axis, size))]);
  }
  function ofSet(node: Node, set: number): Node {
    if (!stacked.has(node)) return apart.get(node)?.[set] ?? node;
    const axes = node.shape.map((size, axis) => along(axis + 1, size));
    return view(stacked.get(node)!, axes, [set, ...axes.map(() => 0)]);
  }
  const inEachSet = (node: Node): Node[] =>
    range(count).map((set) => ({
      ...node,
      operands: node.operands.map((each) => ofSet(each, set)),
    }));

  for (const node of graph.nodes) {
    const input = node.kind === 'input' ? stackedInput(node) : undefined;
    if (input !== undefined) stacked.set(node, input);
    else if (node.operands.some(varies)) {
      if (tail.has(node)) apart.set(node, inEachSet(node));
      else if (node.kind === 'external') stacked.set(node, stack(inEachSet(node)));
      else stacked.set(node, withFirstAxis(node, node.operands.map(ofAll), count));
    }
    program.push(...(apart.get(node) ?? [stacked.get(node) ?? node]));
  }
  return { ofAll, ofSet, program };
}

/** As `replicate`, but the sets follow one another. They share what depends on none of them. */
export function repeat(...[graph, count, inputsFor]: Parameters<typeof replicate>): Replicated {
  const program: Node[] = [];
  const outputs = range(count).map((set) => {
    const own = new Map<Node, Node>();
    const inSet = (node: Node): Node => own.get(node) ?? node;
    for (const node of graph.nodes) {
      if (node.kind === 'input') {
        const input = inputsFor(node)?.[set];
        if (input !== undefined) own.set(node, input);
      } else if (node.operands.some((each) => own.has(each)))
        own.set(node, { ...node, operands: node.operands.map(inSet) });
      program.push(inSet(node));
    }
    return graph.outputs.map(inSet);
  });
  return { outputs, program };
}

/**
 * The nodes that stay apart: those from the last folds to the outputs. A weight's gradient is such a
 * fold, and the gradients of all sets can then be added before any of them is written.
 */
function findTail(graph: Graph): Set<Node> {
  const readers = findReaders(graph);
  const tail = new Set<Node>();
  /** The folds of the tail, and the views that they read. */
  const ends = new Set<Node>();
  for (const node of graph.nodes.toReversed()) {
    const all = readers.get(node)!;
    const isOfFold = node.kind === 'view' && all.some(({ kind }) => kind === 'fold');
    const isOpen = (reader: Node): boolean =>
      !ends.has(reader) || (isOfFold && reader.kind === 'fold');
    if (!all.every((reader) => tail.has(reader) && isOpen(reader))) continue;
    tail.add(node);
    if (node.kind === 'fold' || isOfFold) ends.add(node);
  }
  return tail;
}

/** About how many elements `replicate` keeps for each set: the results of products and lookups. */
export function countActivations(graph: Graph): number {
  const tail = findTail(graph);
  const kept = graph.nodes.filter(
    (node) => ['fold', 'gather'].includes(node.kind) && !tail.has(node),
  );
  return sumOf(kept.map(({ shape }) => sizeOf(shape)));
}

function withFirstAxis(node: Node, operands: readonly Node[], count: number): Node {
  const shape = [count, ...node.shape];
  const [first, second] = operands as [Node, Node];
  const merged = (x: Node): Node => reshape(x, [count * x.shape[1]!, ...x.shape.slice(2)]);
  switch (node.kind) {
    case 'reshape':
      return reshape(first, shape);
    case 'view': {
      const axes = node.axes.map((axis) => ({ ...axis, source: axis.source + 1 }));
      return view(first, [along(0, count), ...axes], [0, ...node.start]);
    }
    case 'concat':
      return concat(operands, node.axis + 1);
    case 'gather':
      return reshape(gather(merged(first), merged(second)), shape);
    case 'scatterAdd':
      return reshape(scatterAdd(merged(first), merged(second), node.shape[1]!), shape);
    default:
      return { ...node, shape, operands };
  }
}
