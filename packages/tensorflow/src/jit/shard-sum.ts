/**
 * Computes several shards in one pass, and adds their gradients on the way out. Small shards then
 * cost little more than one batch: each weight is prepared once, and its gradient leaves the plan once.
 */
import {
  apply,
  countActivations,
  createGraph,
  input,
  type Node,
  repeat,
  replicate,
} from '@lockstep/compiler';
import { foldSums, type Tensor } from '@lockstep/shared';
import type { ShardSum } from '../backend/backend.ts';
import { floats, groupParts, join, lengthOf, rowsOf, sizeOf } from './gradient.ts';
import { type Engine, openProgram } from './program.ts';
import type { Translation } from './translate.ts';

export interface PhaseNodes {
  /** The parts of the gradient. */
  readonly gradient: readonly Node[];
  /** The loss and the metrics, in a row. */
  readonly scalars: Node;
}

/** Each further shard adds to the code, and to the time of compiling. */
const mostShards = 8;
/** A larger plan would take long to compile, or much memory for the weights that it has prepared. */
const [mostRepeatedNodes, mostRepeatedWeights] = [12_000, 2 ** 23];

/**
 * The most shards that are worth computing side by side, and one after the other. The first pays for
 * dense networks, whose weights outweigh their activations. Convolutions and recurrent layers would
 * only push their activations out of the cache.
 */
export function countShardsWorthJoining(
  { program }: Translation,
  gradient: readonly Node[],
): Readonly<Record<'stacked' | 'repeated', number>> {
  const graph = createGraph(gradient, program);
  const weights = lengthOf(gradient);
  const atMost = (count: number): number => Math.min(mostShards, Math.floor(count));
  return {
    stacked: atMost((4 * weights) / Math.max(1, countActivations(graph))),
    repeated: weights > mostRepeatedWeights ? 1 : atMost(mostRepeatedNodes / graph.nodes.length),
  };
}

/** `weightCount`: so many of the first inputs are the same for all shards. */
export function openShardSum(
  engine: Engine,
  translation: Translation,
  { gradient, scalars }: PhaseNodes,
  { count, weightCount }: Readonly<Record<'count' | 'weightCount', number>>,
) {
  const ownCount = translation.inputCount - weightCount;
  const graph = createGraph([scalars, ...gradient], translation.program);
  const isStacked = count <= countShardsWorthJoining(translation, gradient).stacked;
  const { outputs, program } = (isStacked ? replicate : repeat)(graph, count, ({ index, shape }) =>
    index < weightCount
      ? undefined
      : Array.from({ length: count }, (_, shard) => input(index + shard * ownCount, shape)),
  );
  const ofShards = (part: number): Node[] => outputs.map((nodes) => nodes[1 + part]!);
  function sumOf(part: number): Node {
    const leaves = ofShards(part).map((flat, index) => ({ node: { level: 0, index }, flat }));
    return foldSums(leaves, count, (left, right) => apply('add', left, right));
  }
  const groups = groupParts(outputs[0]!.slice(1));
  const dense = groups.filter(({ isSparse }) => !isSparse);
  const sparse = groups.filter(({ isSparse }) => isSparse);
  const { run, close } = openProgram(engine, { ...translation, program }, [
    floats(join(outputs.map(([first]) => first!))),
    ...dense.map(({ parts }) => floats(join(parts.map(sumOf)))),
    ...sparse.flatMap(({ parts: [part] }) => ofShards(part!).flatMap(rowsOf)),
  ]);
  const [length, scalarCount] = [lengthOf(gradient), sizeOf(scalars)];

  return {
    run(
      shards: readonly (readonly Tensor[])[],
      memoryFor: (length: number) => Float32Array,
    ): Omit<ShardSum, 'metricNames'> {
      const flat = memoryFor(length);
      const numbers = new Float32Array(count * scalarCount);
      const inputs = shards.flatMap((tensors, shard) =>
        tensors.slice(shard === 0 ? 0 : weightCount),
      );
      const tensors = run(inputs, [
        numbers,
        ...dense.map(({ start, end }) => flat.subarray(start, end)),
      ]);
      return {
        flat,
        tables: sparse.map(({ start, end }) => ({
          start,
          addends: shards.map(() => ({
            size: end - start,
            values: tensors.shift()!,
            rows: tensors.shift()!,
          })),
        })),
        scalars: shards.map((_, shard) =>
          numbers.subarray(shard * scalarCount, (shard + 1) * scalarCount),
        ),
      };
    },
    close,
  };
}
