/** One model's turn on a pool: it trains or evaluates rows of the script's tensors. */
import type { LayersModel, Replay, Tf } from '@lockstep/shared';
import type { Batch } from '../../training/data/batches.ts';
import type { EvaluationRequest, WorkerPool } from '../../training/worker-pool.ts';
import type { ShardOutputs } from '../../training/data/held-out.ts';
import { batchesAtOnce } from '../script/check-budget.ts';
import { infersOf } from '../script/script-tf.ts';
import type { Sharding } from '../copy/sharding.ts';
import type { ModelSource } from '../copy/model-source.ts';
import type { FitOptions } from '../script/options.ts';
import {
  gather,
  indicesInData,
  joinRows,
  type Rows,
  sampleBytesOf,
  sliceRows,
} from '../script/rows.ts';
import { computeMetrics } from '../copy/script-metrics.ts';
import type { WeightSync } from './weight-sync.ts';
import { unwatched } from '../script/weight-watch.ts';

/** The loss of a batch, and then its metrics. */
export type Results = readonly number[];

/** Called after each step. The norm of its update is measured only now and then. */
export type OnStep = (results: Results, updateNorm: number | undefined) => void;

export interface TurnRequest {
  readonly tf: Tf;
  readonly model: LayersModel;
  /** Stands for the model in all of its calls. */
  readonly owner: object;
  readonly source: ModelSource;
  readonly batchSize: number;
  readonly sharding: Sharding;
  readonly options: FitOptions;
  /** The steps that the model has had, which key its noise. */
  readonly round: number;
  /** Estimates for progress reports: the samples in an epoch, and the steps still to come. */
  readonly samples: number;
  readonly stepsLeft: () => number;
  /** Called with what people want to know of a pool's start: where it can be watched or joined. */
  readonly announce: (sentence: string) => void;
}

/** A request whose variant is selected. */
export interface Turn extends TurnRequest {
  readonly pool: WorkerPool;
  readonly sync: WeightSync;
  /** Whether all workers are known to compute in float32 on CPUs. */
  readonly isFloat32: boolean;
}

/** No shard may have too few samples: each gets all of a tiny batch, which has the same mean. */
function filled({ fields, ids }: Rows, { shards, fewestSamples }: Sharding): Rows {
  if (ids.length >= shards * fewestSamples) return { fields, ids };
  const length = shards * ids.length * Math.ceil(fewestSamples / ids.length);
  return { fields, ids: Uint32Array.from({ length }, (_, index) => ids[index % ids.length]!) };
}

function batchOf(rows: Rows, { batchSize }: Turn): Batch {
  return {
    size: rows.ids.length === batchSize ? undefined : rows.ids.length,
    gather: (ranges, memory) => gather(rows, ranges, memory),
    ids: () => indicesInData(rows),
  };
}

/** Returns the size in bytes of the largest of these batches. */
function measureLargest(batches: readonly Rows[]): number {
  const samples = batches.reduce((most, { ids }) => Math.max(most, ids.length), 0);
  return samples * sampleBytesOf(batches[0]!.fields);
}

function listResults({ source }: Turn, metrics: Readonly<Record<string, number>>): Results {
  return ['loss', ...source.metricNames].map((name) => metrics[name]!);
}

/**
 * Trains on batches of the turn's size, or on one smaller, and leaves the result in the script's
 * model. Returns the results of each batch.
 */
export async function trainBatches(
  turn: Turn,
  batches: readonly Rows[],
  onStep: OnStep,
): Promise<Results[]> {
  const { pool, sync, model, round, sharding } = turn;
  const all: Results[] = [];
  const full = batches.map((rows) => filled(rows, sharding));
  let failure: { readonly error: unknown } | undefined;
  function scriptMetrics(rows: Rows, predictions: readonly number[]): number[] {
    try {
      return unwatched(() => computeMetrics(turn.tf, model, rows, predictions));
    } catch (error) {
      // An error of the script's code must not end the pool, which other models may use.
      failure ??= { error };
      return [];
    }
  }
  await pool.train(
    { batches: full.map((rows) => batchOf(rows, turn)), bytes: measureLargest(full) },
    ({ loss, metrics, predictions, networks }, index) => {
      const results = [
        ...listResults(turn, { ...metrics, loss }),
        ...(predictions ? scriptMetrics(batches[index]!, predictions) : []),
      ];
      if (all[index] === undefined) onStep(results, networks[0]!.updateNorm);
      all[index] = results;
    },
    { round, changed: unwatched(() => sync.push(model)) },
  );
  unwatched(() => sync.pull(model, batches.length));
  if (failure !== undefined) throw failure.error;
  return all;
}

export function replayRows(turn: Turn, rows: Rows): Promise<Replay> {
  const { pool, sync, model, round, sharding } = turn;
  const full = filled(rows, sharding);
  return pool.replay(
    { batches: [batchOf(full, turn)], bytes: measureLargest([full]) },
    { round, changed: unwatched(() => sync.push(model)) },
  );
}

/** What batches are evaluated for. Only a validation is reported, and a check is one batch. */
type Purpose = 'validation' | 'check' | 'inference';

/** How many batches go to the workers at a time, each as one shard. Undefined: one, in shards. */
function countWholeBatches({ model, batchSize, sharding, options }: Turn, { fields }: Rows) {
  const count = batchesAtOnce(model, fields, batchSize);
  if (infersOf(model) !== undefined) return Math.max(count, sharding.shards);
  // A whole batch of a large model may not fit into a GPU.
  return count < sharding.shards || options.isPerShard === true ? undefined : count;
}

/**
 * Returns the means over batches of the turn's size, of which the last may have any. For a model
 * that infers outputs, `takeOutputs` gets those.
 */
export async function evaluateBatches(
  turn: Turn,
  batches: readonly Rows[],
  purpose: Purpose,
  takeOutputs: (shard: ShardOutputs) => void = () => {},
): Promise<Results> {
  const { pool, sync, model, round, batchSize } = turn;
  const rows = joinRows(batches);
  const samples = rows.ids.length;
  const isOnce = purpose === 'check';
  // A check before training is of the shards that are trained.
  const isInShards = isOnce && infersOf(model) === undefined;
  const wholeBatches = isInShards ? undefined : countWholeBatches(turn, rows);
  const source: EvaluationRequest['source'] = {
    bytes: measureLargest([sliceRows(rows, 0, batchSize * (wholeBatches ?? 1))]),
    until: () => undefined,
    at: ({ start }) => batchOf(sliceRows(rows, start), turn),
    takeOutputs,
  };
  const isReported = purpose === 'validation';
  const request = { evaluation: 0, samples, source, isReported, isOnce, wholeBatches };
  const changed = unwatched(() => sync.push(model));
  const { metrics } = await pool.evaluate(request, { round, changed });
  return listResults(turn, metrics);
}
