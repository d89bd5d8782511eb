/**
 * Cuts a graph in two by dependency: an early part, which needs none of the inputs that come late,
 * and the rest. Pure.
 */
import type { TensorType } from '../../binding/graphs.ts';
import { type GraphNode, shapeOf } from '../compile/graph-def.ts';
import type { Graph } from '../compile/trace.ts';

export interface CutGraph {
  /** Takes the inputs of the whole graph. Has no outputs if nothing can be computed early. */
  readonly early: Graph;
  /** Takes the inputs of the whole graph, then the outputs of `early`. */
  readonly late: Graph;
  /** Of the outputs of `early`. */
  readonly types: readonly TensorType[];
}

const nodeOf = (source: string): string => source.replace(/^\^|:\d+$/g, '');
const isOrdering = (source: string): boolean => source.startsWith('^');

/**
 * Cuts a graph into the part that needs late inputs, and the part that can run before them.
 * `isLate`: by the index of an input. `typesOf`: finds the types of a graph's outputs. What follows
 * from constants alone is in each part that needs it, so that TensorFlow can fold it there.
 */
export function cutGraph(
  graph: Graph,
  isLate: (input: number) => boolean,
  typesOf: (graph: Graph) => readonly TensorType[],
): CutGraph {
  const { nodes, inputs, outputs } = graph;
  const given = inputs.filter((name) => name !== undefined);
  const varying = dependents(nodes, given);
  const waiting = dependents(
    nodes,
    inputs.flatMap((name, index) => (name !== undefined && isLate(index) ? name : [])),
  );
  const late = new Set([...given, ...waiting, ...sumsOf(nodes, waiting)]);
  const isEarly = (source: string): boolean =>
    varying.has(nodeOf(source)) && !late.has(nodeOf(source));
  const rest = nodes.filter(({ name }) => !isEarly(name));
  const taken = [...rest.flatMap(({ input }) => input), ...outputs];
  const crossing = [...new Set(taken.filter((source) => isEarly(source) && !isOrdering(source)))];
  const early = pruned({ nodes, inputs, outputs: crossing });
  const types = crossing.length === 0 ? [] : typesOf(early);
  // Each has the name of the node that it stands for, since Grappler sorts a sum's terms by name.
  const placeholders = types.map((type, index) =>
    placeholder(crossing[index]!.replace(':', '_'), type),
  );
  const handed = new Map(crossing.map((source, index) => [source, placeholders[index]!.name]));
  // The early part has run before the late one begins, so nothing needs to wait for its nodes.
  const rewired = (source: string): string[] =>
    isOrdering(source) && isEarly(source) ? [] : [handed.get(source) ?? source];
  const after = pruned({
    nodes: [
      ...placeholders,
      ...rest.map((node) => ({ ...node, input: node.input.flatMap(rewired) })),
    ],
    inputs: [...inputs, ...handed.values()],
    outputs: outputs.flatMap(rewired),
  });
  return { early, late: after, types };
}

const additions = new Set(['Add', 'AddV2', 'AddN']);
/** Grappler removes these where they change nothing. */
const passedOn = new Set(['Reshape', 'Cast', 'Identity']);

/**
 * The additions among these nodes, with all that lead straight to them. Grappler makes one sum of
 * such a chain, in an order of its own, so a cut within it would change last bits.
 */
function sumsOf(nodes: readonly GraphNode[], among: ReadonlySet<string>): Set<string> {
  const links = nodes.filter(({ op }) => additions.has(op) || passedOn.has(op));
  const sources = new Map(links.map(({ name, input }) => [name, input.map(nodeOf)]));
  return reached(
    links.filter(({ name, op }) => among.has(name) && additions.has(op)).map(({ name }) => name),
    (name) => sources.get(name)!.filter((source) => sources.has(source)),
  );
}

function placeholder(name: string, { type, shape }: TensorType): GraphNode {
  const attr = { dtype: { type }, ...(shape && { shape: { shape: shapeOf(shape) } }) };
  return { name, op: 'Placeholder', input: [], attr };
}

/** The names of these nodes, and of all that are reached from them. */
function reached(from: readonly string[], next: (name: string) => readonly string[]): Set<string> {
  const found = new Set(from);
  // A set's iterator also visits what is added meanwhile.
  for (const name of found) for (const each of next(name)) found.add(each);
  return found;
}

function dependents(nodes: readonly GraphNode[], from: readonly string[]): Set<string> {
  const users = new Map(nodes.map(({ name }) => [name, [] as string[]]));
  for (const { name, input } of nodes)
    for (const each of input) users.get(nodeOf(each))!.push(name);
  return reached(from, (name) => users.get(name)!);
}

/** Leaves out the nodes and inputs that no output needs. */
function pruned({ nodes, inputs, outputs }: Graph): Graph {
  const sources = new Map(nodes.map(({ name, input }) => [name, input.map(nodeOf)]));
  const needed = reached(outputs.map(nodeOf), (name) => sources.get(name)!);
  return {
    nodes: nodes.filter(({ name }) => needed.has(name)),
    inputs: inputs.map((name) => (name !== undefined && needed.has(name) ? name : undefined)),
    outputs,
  };
}
