/**
 * Writes calls of functions as one graph.
 *
 * A phase stays a function of its own in that graph, which Grappler rewrites as if it were called
 * alone: so its bits do not depend on what is called with it. The small functions for pixels and
 * sums are inlined.
 */
import type { Tensor } from '@lockstep/shared';
import type { CallResults } from '../backend.ts';
import { type GraphNode, shapeOf, type TypeName } from '../compile/graph-def.ts';
import { usedInputs } from '../compile/session.ts';
import type { Graph } from '../compile/trace.ts';
import type { FunctionCall } from './functions.ts';
import { createBuilder, typeOf } from './graph-builder.ts';

/** A tensor that passes between calls. Equal `dataId`s stand for the same one. */
export interface Value {
  readonly dataId: object;
  /** TF_DataType. */
  readonly type: number;
}

export interface Call extends Pick<FunctionCall, 'name' | 'graph' | 'isOptimized'> {
  readonly inputs: readonly Value[];
  readonly results: readonly Value[];
}

const valueOf = ({ dataId, dtype }: Tensor): Value => ({ dataId, ...typeOf(dtype as TypeName) });

export function callOf({ inputs, results, ...called }: FunctionCall): Call {
  return { ...called, inputs: inputs.map(valueOf), results: results.map(valueOf) };
}

/**
 * The graph's first output has the values of `read` in a row, and the others are `kept`. Throws if
 * a call took a tensor that is neither among `inputs` nor the result of an earlier call.
 */
export function graphOfCalls(
  inputs: readonly Tensor[],
  calls: readonly Call[],
  { kept, read }: CallResults,
): Graph {
  const nodes: GraphNode[] = [];
  const { op, concat, reshape } = createBuilder(nodes);
  const placeholders = inputs.map(({ dtype, shape }) =>
    op('Placeholder', [], { dtype: typeOf(dtype as TypeName), shape: { shape: shapeOf(shape) } }),
  );
  const sources = new Map<object, string>(
    inputs.map(({ dataId }, index) => [dataId, placeholders[index]!]),
  );
  const sourceOf = ({ dataId }: Pick<Value, 'dataId'>): string => {
    const source = sources.get(dataId);
    if (source !== undefined) return source;
    throw new Error('a tensor was computed outside of the calls that are combined');
  };
  /**
   * Phases run one after the other, so that the GPU holds the activations of one shard at a time.
   */
  let afterPhase: string[] = [];
  for (const { name: called, graph, isOptimized, inputs: all, results } of calls) {
    const given = usedInputs(graph).map(({ index }) => all[index]!);
    const name = op(
      'PartitionedCall',
      [...given.map(sourceOf), ...(isOptimized ? afterPhase : [])],
      {
        f: { func: { name: called } },
        Tin: { list: { type: given.map(({ type }) => type) } },
        Tout: { list: { type: results.map(({ type }) => type) } },
      },
    );
    if (isOptimized) afterPhase = [`^${name}`];
    results.forEach(({ dataId }, index) => sources.set(dataId, `${name}:${index}`));
  }
  const values = concat(read.map((each) => reshape(sourceOf(each), [-1])));
  return { nodes, inputs: placeholders, outputs: [values, ...kept.map(sourceOf)] };
}
