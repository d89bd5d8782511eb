/**
 * Cuts a graph in two by dependency: an early part, which needs none of the inputs that come late,
 * and the rest. Pure.
 */
import type { TensorType } from '../../binding/graphs.ts';
import type { GraphNode } from '../compile/graph-def.ts';
import {
  dependents,
  isOrdering,
  nodeOf,
  placeholderFor,
  pruned,
  reached,
} from '../compile/graph-walks.ts';
import type { Graph } from '../compile/trace.ts';

export interface CutGraph {
  /** Takes the inputs of the whole graph. Has no outputs if nothing can be computed early. */
  readonly early: Graph;
  /** Takes the inputs of the whole graph, then the outputs of `early`. */
  readonly late: Graph;
  /** Of the outputs of `early`. */
  readonly types: readonly TensorType[];
}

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
  const placeholders = types.map((type, index) => placeholderFor(crossing[index]!, type));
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
