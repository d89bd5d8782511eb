/**
 * The round under way, from its samples to the optimizer: its batch, the sum of its gradients, its
 * losses.
 */
import {
  answerLength,
  applySummedGradient,
  type ApplyOptions,
  batchStats,
  createGradientSum,
  type FlatPool,
  free,
  isSparse,
  type MakeDense,
  multiplyFlat,
  oneThread,
  type Chunked,
  type Recipe,
  roundedPart,
  type RunSettings,
  type ShardOutcome,
  shardSizes,
  shardStarts,
  type Threads,
  type TreeNode,
  unpackGradient,
  type UpdatedNetwork,
  updatedNetworks,
  type Split,
} from '@lockstep/shared';
import type { Cursor } from '../core/cursor.ts';
import type { Batch, Batches } from '../data/batches.ts';
import type { Model, Network } from './model.ts';
import { prepareToChange } from './sent-weights.ts';

/** Losses, norms and times of a training round whose gradient has updated the weights. */
export interface CommittedRound {
  readonly phase: string;
  readonly loss: number;
  readonly metrics: Readonly<Record<string, number>>;
  /** The `predictions` of all shards, in their order. */
  readonly predictions?: readonly number[] | undefined;
  readonly networks: readonly UpdatedNetwork[];
  readonly reduceSeconds: number;
  readonly applySeconds: number;
  /** How long before its commit a replica had ended the round, if it reported several together. */
  readonly agoSeconds?: number | undefined;
}

/** Removes the metrics of a round whose average over shards is wrong. */
export function withoutMetrics<Round extends Pick<CommittedRound, 'phase' | 'metrics'>>(
  round: Round,
  unreported: Split['unreported'],
): Round {
  if (unreported === undefined) return round;
  const kept = Object.entries(round.metrics).filter(
    ([name]) => !unreported.some(({ phase, metric }) => phase === round.phase && metric === name),
  );
  return { ...round, metrics: Object.fromEntries(kept) };
}

/**
 * Why a training round cannot update the weights: its loss or gradient is not finite. Its metrics
 * may be NaN or infinite.
 */
export interface NotFinite extends Pick<CommittedRound, 'phase' | 'loss' | 'metrics' | 'networks'> {
  readonly reason: string;
}

export interface RoundOptions {
  readonly recipe: Recipe;
  readonly run: Pick<RunSettings, 'batchSize' | 'shardCount' | 'wire' | 'privacy'>;
  /** The batches of the training data. The one of this round has been read. */
  readonly batches: Batches;
  readonly model: Model;
  readonly sampleMemory: Uint8Array;
  readonly pool: FlatPool;
  readonly makeDense: MakeDense;
  readonly threads?: Threads;
  readonly nowMs: () => number;
}

interface CommitOptions extends Pick<ApplyOptions, 'isMeasured'> {
  /** Whether ZeroMQ may still read the weights for a message. */
  readonly isBeingSent: boolean;
}

export type Round = ReturnType<typeof beginRound>;

export function beginRound(options: RoundOptions, cursor: Cursor) {
  const { recipe, model, sampleMemory, pool, makeDense, threads = oneThread, nowMs } = options;
  const { batchSize, shardCount, wire } = options.run;
  const phase = recipe.phases[cursor.phase]!;
  const networks = updatedNetworks(phase).map((name) => model.get(name)!);
  const manifests = networks.map(({ manifest }) => manifest);
  const length = answerLength(manifests);
  const trainedLength = manifests.reduce((total, manifest) => total + manifest.length, 0);
  const batch = options.batches.at(cursor);
  const poisson = batch?.poisson;
  if (options.run.privacy !== undefined && batch !== undefined && poisson === undefined)
    throw new Error('a private run has no sampler');
  const sizes = shardSizes(poisson?.ids.length ?? batch?.size ?? batchSize, shardCount);
  const rounded = roundedPart(wire, manifests);
  const sum = createGradientSum(shardCount, pool, rounded, threads);
  const outcomes: ShardOutcome[] = Array.from({ length: shardCount });
  let reduceMs = 0;

  return {
    /**
     * Number of elements in each array that a worker answers with: gradients, then batch
     * statistics.
     */
    length,
    /** Whether answers may be sparse. Rounding works on dense blocks, and privacy noise fills all zeros. */
    takesSparse: rounded.count === 0 && poisson === undefined,
    /** The number of samples in the batch, if it is not the usual one. */
    batchSize: batch?.size,
    ids: () => batch?.ids?.(),
    /** The facts about a private run's batch that workers get. */
    poisson: poisson && { samples: poisson.ids.length, seed: poisson.seed },
    /**
     * Returns what the phase reads of these shards' samples, in shard order. The next call may
     * overwrite them.
     */
    samples: (shards: readonly number[]): Uint8Array =>
      gatherShards(batch, shards, options.run, sampleMemory),
    /**
     * Adds a worker's answer to the sum of gradients, and notes its losses. `flats` must stay as
     * they are until `detach` or `commit`.
     */
    *accept(
      nodes: readonly TreeNode[],
      flats: readonly Float32Array[],
      results: readonly ShardOutcome[],
    ): Chunked<void> {
      const startMs = nowMs();
      for (const [index, node] of nodes.entries())
        yield* sum.add(node, unpackGradient(flats[index]!, length)!);
      for (const outcome of results) outcomes[outcome.shard] = outcome;
      reduceMs += nowMs() - startMs;
    },
    /**
     * Copies any partial sums that are still in a worker's shared memory, which it may overwrite
     * once it gets its next WORK.
     */
    detach: sum.detach,
    /**
     * Updates the weights, once the gradients of all shards have arrived: checks, clips and applies
     * the gradient.
     */
    *commit({ isBeingSent, ...how }: CommitOptions): Chunked<CommittedRound | NotFinite> {
      const sumStartMs = nowMs();
      const total = yield* sum.total();
      const { flat: gradient, ranges } = makeDense(total);
      if (isSparse(total)) free(total.packed);
      const startMs = nowMs();
      reduceMs += startMs - sumStartMs;
      const { factor, ...stats } = batchStats(outcomes, sizes);
      // Workers have divided gradients and batch statistics by the run's batch size.
      if (batch?.size !== undefined) yield* multiplyFlat(gradient, batchSize / batch.size, ranges);
      if (poisson !== undefined) yield* poisson.privatize(gradient.subarray(0, trainedLength));
      const beforeChange = (network: Network): Chunked<void> =>
        prepareToChange(network, isBeingSent, threads);
      const options = {
        ...how,
        step: cursor.step,
        factor: poisson === undefined ? factor : 1,
        threads,
        ranges,
        beforeChange,
      };
      // A private run must not branch on the loss, which has no privacy noise.
      const updated =
        Number.isFinite(stats.loss) || poisson !== undefined
          ? yield* applySummedGradient(networks, gradient, options)
          : undefined;
      pool.give(gradient);
      if (updated !== undefined) {
        const seconds = {
          reduceSeconds: reduceMs / 1000,
          applySeconds: (nowMs() - startMs) / 1000,
        };
        return { phase: phase.name, ...stats, networks: updated, ...seconds };
      }
      return notFinite({ phase: phase.name, ...stats }, networks, cursor.step);
    },
  };
}

/**
 * Returns the samples of these shards of a batch, for which it may use `memory`. None for a phase
 * that reads no data.
 */
export function gatherShards(
  batch: Batch | undefined,
  shards: readonly number[],
  run: RoundOptions['run'],
  memory: Uint8Array,
): Uint8Array {
  if (batch === undefined || shards.length === 0) return memory.subarray(0, 0);
  const samples = batch.poisson?.ids.length ?? batch.size ?? run.batchSize;
  const sizes = shardSizes(samples, run.shardCount);
  const starts = shardStarts(samples, run.shardCount);
  return batch.gather(
    shards.map((shard) => ({ start: starts[shard]!, end: starts[shard]! + sizes[shard]! })),
    memory,
  );
}

function notFinite(
  stats: Pick<CommittedRound, 'phase' | 'loss' | 'metrics'>,
  networks: readonly Network[],
  step: number,
): NotFinite {
  const where = `step ${step + 1}, phase ${stats.phase}`;
  const isLossFinite = Number.isFinite(stats.loss);
  const reason = isLossFinite
    ? `The gradient of ${where} is not finite.`
    : `The loss of ${where} is ${stats.loss}.`;
  const unchanged = networks.map(({ name, optimizer }): UpdatedNetwork => {
    return {
      name,
      gradientNorm: NaN,
      updateNorm: undefined,
      learningRate: optimizer.rateAt?.(step),
    };
  });
  return { ...stats, networks: unchanged, reason };
}
