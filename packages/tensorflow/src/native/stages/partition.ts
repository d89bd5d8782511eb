/** Splits a graph into stages that run one after the other, like `torch.fx`'s `split_module`. Pure. */
import type { TensorType } from '../binding/graphs.ts';
import { type GraphNode, shapeOf } from '../graph/graph-def.ts';
import { dependents, isOrdering, nodeOf, pruned } from '../graph/graph-walks.ts';
import type { Graph } from '../graph/trace.ts';

/** Where to split a graph. `cuts.ts` has the rules. */
export interface Split {
  /** For each stage, the tensors that it returns to the caller. */
  readonly results: readonly (readonly string[])[];
  /** Returns the stage of a node, which must not be before that of any of its inputs. */
  readonly stageOf: (node: string) => number;
}

export interface Stage {
  /** Takes the inputs of the whole graph, then `takes`. Returns its results, then `gives`. */
  readonly graph: Graph;
  /** Tensors from earlier stages, and for later ones, by their names in the whole graph. */
  readonly takes: readonly string[];
  readonly gives: readonly string[];
}

/**
 * Returns the stages of a graph, without those that would compute nothing. Inputs, and nodes that
 * follow from constants alone, are in every stage that needs them. `typesOf` finds the types of a
 * graph's outputs.
 */
export function partition(
  whole: Omit<Graph, 'outputs'>,
  { results, stageOf }: Split,
  typesOf: (graph: Graph) => readonly TensorType[],
): Stage[] {
  const { nodes, inputs } = pruned({ ...whole, outputs: results.flat() });
  const given = inputs.filter((name) => name !== undefined);
  const computed = dependents(nodes, given);
  for (const name of given) computed.delete(name);
  const owners = new Map([...computed].map((name) => [name, stageOf(name)]));
  const isBefore = (source: string, stage: number): boolean =>
    (owners.get(nodeOf(source)) ?? stage) < stage;
  const taken = results.map((returned, stage) => {
    const own = nodes.filter(({ name }) => owners.get(name) === stage);
    const sources = new Set([...own.flatMap(({ input }) => input), ...returned]);
    return [...sources].filter((source) => isBefore(source, stage) && !isOrdering(source));
  });
  const crossing = [...new Set(taken.flat())];
  const types = crossing.length === 0 ? [] : typesOf({ nodes, inputs, outputs: crossing });
  const placeholders = new Map(
    crossing.map((source, index) => [source, createPlaceholder(source, types[index]!)]),
  );
  const stages = results.map((returned, stage): Stage => {
    const takes = taken[stage]!;
    const gives = crossing.filter((source) => owners.get(nodeOf(source)) === stage);
    const handed = takes.map((source) => placeholders.get(source)!);
    // Earlier stages have run, so control dependencies on their nodes are dropped.
    const rewire = (source: string): string[] => {
      if (!isBefore(source, stage)) return [source];
      return isOrdering(source) ? [] : [placeholders.get(source)!.name];
    };
    const own = nodes
      .filter(({ name }) => (owners.get(name) ?? stage) === stage)
      .map((node) => ({ ...node, input: node.input.flatMap(rewire) }));
    const graph = pruned({
      nodes: [...handed, ...own],
      inputs: [...inputs, ...handed.map(({ name }) => name)],
      outputs: [...returned.flatMap(rewire), ...gives],
    });
    return { graph, takes, gives };
  });
  return stages.filter(({ graph }) => graph.outputs.length > 0);
}

/** Makes the placeholder that stands for a tensor of an earlier stage. */
function createPlaceholder(source: string, { type, shape }: TensorType): GraphNode {
  const attr = { dtype: { type }, ...(shape && { shape: { shape: shapeOf(shape) } }) };
  return { name: source.replace(':', '_'), op: 'Placeholder', input: [], attr };
}
