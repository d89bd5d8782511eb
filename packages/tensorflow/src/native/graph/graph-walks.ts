/** Finds the nodes of a graph that depend on others, as its cuts need it. Pure. */
import type { GraphNode } from './graph-def.ts';
import type { Graph } from './trace.ts';

/** The name of the node that an input of another node comes from. */
export const nodeOf = (source: string): string => source.replace(/^\^|:\d+$/g, '');

/** Whether an input is a control dependency, which passes no tensor. */
export const isOrdering = (source: string): boolean => source.startsWith('^');

/** The names of these nodes, and of all that are reached from them. */
function reached(from: readonly string[], next: (name: string) => readonly string[]): Set<string> {
  const found = new Set(from);
  // A set's iterator also visits what is added meanwhile.
  for (const name of found) for (const each of next(name)) found.add(each);
  return found;
}

/** By name, the nodes that take an output of a node: once for each time that they do. */
function usersOf(nodes: readonly GraphNode[]): Map<string, string[]> {
  const users = new Map(nodes.map(({ name }) => [name, [] as string[]]));
  for (const { name, input } of nodes)
    for (const each of input) users.get(nodeOf(each))!.push(name);
  return users;
}

/** The names of these nodes, and of all that are computed from them. */
export function dependents(nodes: readonly GraphNode[], from: readonly string[]): Set<string> {
  const users = usersOf(nodes);
  return reached(from, (name) => users.get(name)!);
}

/** The names of all nodes that these tensors are computed from, with their own. */
export function ancestors(nodes: readonly GraphNode[], outputs: readonly string[]): Set<string> {
  const sources = new Map(nodes.map(({ name, input }) => [name, input.map(nodeOf)]));
  return reached(outputs.map(nodeOf), (name) => sources.get(name)!);
}

/** By name, the length of the longest chain of nodes that a node is computed from. */
export function depthsOf(nodes: readonly GraphNode[]): Map<string, number> {
  const users = usersOf(nodes);
  const missing = new Map(nodes.map(({ name, input }) => [name, input.length]));
  const depths = new Map(nodes.flatMap(({ name, input }) => (input.length > 0 ? [] : [[name, 0]])));
  // Breadth first, so the last input of a node to be visited is its deepest.
  for (const [name, depth] of depths)
    for (const user of users.get(name)!) {
      missing.set(user, missing.get(user)! - 1);
      if (missing.get(user) === 0) depths.set(user, depth + 1);
    }
  return depths;
}

/** Leaves out the nodes and inputs that no output needs. */
export function pruned({ nodes, inputs, outputs }: Graph): Graph {
  const needed = ancestors(nodes, outputs);
  return {
    nodes: nodes.filter(({ name }) => needed.has(name)),
    inputs: inputs.map((name) => (name !== undefined && needed.has(name) ? name : undefined)),
    outputs,
  };
}
