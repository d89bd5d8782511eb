/**
 * Many calls of functions as one graph. For a small model, the host spends longer on making a call
 * than the GPU on computing it.
 *
 * A phase stays a function of its own in that graph, which Grappler rewrites as if it were called
 * alone: so its bits do not depend on what is called with it. The small functions for pixels and
 * sums are inlined.
 */
import { LockstepError, type Tensor, type Tf } from '@lockstep/shared';
import type { CallResults, Combine } from '../backend.ts';
import { type GraphNode, shapeOf, type TypeName } from '../compile/graph-def.ts';
import type { Graph } from '../compile/trace.ts';
import type { FunctionCall, Functions } from './functions.ts';
import { createBuilder, typeOf } from './graph-builder.ts';
import type { Transfers } from './transfers.ts';

export function createCombine(
  tf: Tf,
  functions: Functions,
  { read, download }: Transfers,
): Combine {
  return async (inputs, makeCalls) => {
    const { result, calls } = await functions.trace(makeCalls);
    const expected = download([...result.kept, ...result.read]);
    const session = functions.open(graphOfCalls(inputs, calls, result));
    const run = (given: readonly Tensor[]): { kept: Tensor[]; values: Float32Array[] } => {
      const [onHost, ...others] = session.run(given);
      return { kept: others, values: read(onHost!, result.read) };
    };
    const tried = run(inputs);
    const found = [...download(tried.kept), ...tried.values];
    tf.dispose(tried.kept);
    if (found.every((values, index) => bytesOf(values).equals(bytesOf(expected[index]!))))
      return { run, close: session.close };
    session.close();
    throw new LockstepError(
      'numerics-mismatch',
      'This GPU computes other gradients for its shards together than one by one. Train with --topology star, and please report it.',
    );
  };
}

const bytesOf = ({ buffer, byteOffset, byteLength }: Float32Array): Buffer =>
  Buffer.from(buffer, byteOffset, byteLength);

/**
 * Its first output has the values to be read. Throws if a call took a tensor that is neither among
 * `inputs` nor the result of an earlier call.
 */
function graphOfCalls(
  inputs: readonly Tensor[],
  calls: readonly FunctionCall[],
  { kept, read }: CallResults,
): Graph {
  const typesOf = (tensors: readonly Tensor[]): number[] =>
    tensors.map(({ dtype }) => typeOf(dtype as TypeName).type);
  const nodes: GraphNode[] = [];
  const builder = createBuilder(nodes);
  const placeholders = inputs.map(({ dtype, shape }) =>
    builder.op('Placeholder', [], {
      dtype: typeOf(dtype as TypeName),
      shape: { shape: shapeOf(shape) },
    }),
  );
  const sources = new Map<object, string>(
    inputs.map(({ dataId }, index) => [dataId, placeholders[index]!]),
  );
  const sourceOf = ({ dataId, shape }: Tensor): string => {
    const source = sources.get(dataId);
    if (source === undefined)
      throw new Error(
        `a tensor of shape [${shape.join()}] was computed outside of the calls that are combined`,
      );
    return source;
  };
  /**
   * Phases run one after the other, so that the GPU holds the activations of one shard at a time.
   */
  let afterPhase: string[] = [];
  for (const { name: called, isOptimized, inputs: given, results } of calls) {
    const signature = {
      f: { func: { name: called } },
      Tin: { list: { type: typesOf(given) } },
      Tout: { list: { type: typesOf(results) } },
    };
    const name = builder.op(
      'PartitionedCall',
      [...given.map(sourceOf), ...(isOptimized ? afterPhase : [])],
      signature,
    );
    if (isOptimized) afterPhase = [`^${name}`];
    results.forEach(({ dataId }, index) => sources.set(dataId, `${name}:${index}`));
  }
  return {
    nodes,
    inputs: placeholders,
    outputs: [builder.toHost(read.map(sourceOf)), ...kept.map(sourceOf)],
  };
}
