/** The session of a phase. Its gradient comes whole, with the rows of embeddings apart, or in buckets. */
import { apply, type Node, reshape } from '@lockstep/compiler';
import { bucketsOf, type Tensor } from '@lockstep/shared';
import type { Stages } from '../backend/backend.ts';
import type { Session, SparseResults } from '../recording/session.ts';
import {
  addendsOf,
  floats,
  groupParts,
  isSparse,
  join,
  joinRange,
  lengthOf,
  rowsOf,
  sizeOf,
} from './gradient.ts';
import type { Typed } from './kernels/rule.ts';
import { type Engine, openProgram, type Program } from './program.ts';
import { countShardsWorthJoining, openShardSum, type PhaseNodes } from './shard-sum.ts';
import type { Translation } from './translate.ts';
import { timeUncovered } from './uncovered.ts';

/** Each form is compiled when it is first asked for. */
export function openPhase(given: Engine, translation: Translation): Session {
  const { onLaunch, slowKernels } = timeUncovered(translation.uncovered);
  const engine = { ...given, onLaunch: given.onLaunch ?? onLaunch };
  // The loss and the metrics are treated like the gradient, which does them no harm.
  const parts = translation.outputs.map(({ node, dtype }) =>
    dtype === 'float32' && sizeOf(node) > 0 ? addendsOf(node) : [],
  );
  const outputs = translation.outputs.map((output, index) =>
    parts[index]!.length > 0 ? floats(reshape(join(parts[index]!), output.node.shape)) : output,
  );
  const nodesOf = (scalarCount: number): PhaseNodes => ({
    gradient: parts.toSpliced(1, scalarCount).flat(),
    scalars: join(
      outputs
        .slice(1, 1 + scalarCount)
        .map(({ node, dtype }) => (dtype === 'int32' ? apply('toFloat', node) : node)),
    ),
  });
  const open: Open = (list, isStaged) => openProgram(engine, translation, list, isStaged);
  const hasSparseParts = parts.flat().some(isSparse);
  let whole: Program | undefined;
  let sparse: ReturnType<typeof openSparse> | undefined;
  let mostShards: number | undefined;
  const sums = new Map<number, ReturnType<typeof openShardSum>>();
  return {
    run: (inputs) => (whole ??= open(outputs)).run(inputs),
    runSparse(inputs, scalarCount) {
      if (!hasSparseParts) return undefined;
      sparse ??= openSparse(open, nodesOf(scalarCount).gradient, outputs.slice(1, 1 + scalarCount));
      return sparse.run(inputs);
    },
    mostShards: () =>
      (mostShards ??= Math.max(
        ...Object.values(countShardsWorthJoining(translation, parts.flat())),
      )),
    sumShards(shards, weightCount, scalarCount, memoryFor) {
      const { length: count } = shards;
      if (!sums.has(count))
        sums.set(
          count,
          openShardSum(engine, translation, nodesOf(scalarCount), { count, weightCount }),
        );
      return sums.get(count)!.run(shards, memoryFor);
    },
    slowKernels,
    inStages: (_, { scalarCount }) => openBuckets(open, nodesOf(scalarCount)),
    close() {
      for (const each of [whole, sparse, ...sums.values()]) each?.close();
    },
  };
}

type Open = (outputs: readonly Typed[], isStaged?: boolean) => Program;

function openSparse(open: Open, gradient: readonly Node[], scalars: readonly Typed[]) {
  const groups = groupParts(gradient);
  const outputs = groups.flatMap((group) => {
    const parts = group.parts.map((index) => gradient[index]!);
    return group.isSparse ? rowsOf(parts[0]!) : floats(join(parts));
  });
  const { run, close } = open([...scalars, ...outputs]);
  return {
    run(inputs: readonly Tensor[]): SparseResults {
      const tensors = run(inputs);
      return {
        scalars: tensors.splice(0, scalars.length),
        segments: groups.map((group) => ({
          size: group.end - group.start,
          values: tensors.shift()!,
          ...(group.isSparse && { rows: tensors.shift()! }),
        })),
      };
    },
    close,
  };
}

function openBuckets(open: Open, { gradient, scalars }: PhaseNodes): Stages<readonly Tensor[]> {
  const buckets = bucketsOf(lengthOf(gradient));
  const program = open(
    [...buckets.map((range) => joinRange(gradient, range)), scalars].map(floats),
    true,
  );
  const order = program.order.filter((output) => output < buckets.length);
  return {
    order: order.map((output) => buckets[output]!),
    begin(inputs) {
      const { take, close } = program.begin(inputs);
      let position = 0;
      const next = (): Tensor[] =>
        [order[position++]!, ...(position === 1 ? [buckets.length] : [])].map(take);
      return { next, close };
    },
    close: program.close,
  };
}
