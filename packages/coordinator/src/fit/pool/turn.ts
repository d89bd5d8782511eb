/** One model's turn on a pool: it trains or evaluates rows of the script's tensors. */
import type { LayersModel, Tf } from '@lockstep/shared';
import type { Batch } from '../../training/data/batches.ts';
import type { EvaluationRequest, WorkerPool } from '../../training/worker-pool.ts';
import type { Sharding } from '../sharding.ts';
import type { ModelSource } from '../model-source.ts';
import type { FitOptions } from '../options.ts';
import { gather, type Rows, sampleBytesOf, sliceRows } from '../rows.ts';
import type { WeightSync } from '../weight-sync.ts';
import { unwatched } from '../weight-watch.ts';

/** The loss of a batch, and then its metrics. */
export type Results = readonly number[];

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
  onStep: (results: Results) => void,
): Promise<Results[]> {
  const { pool, sync, model, round, sharding } = turn;
  const all: Results[] = [];
  const full = batches.map((rows) => filled(rows, sharding));
  await pool.train(
    { batches: full.map((rows) => batchOf(rows, turn)), bytes: measureLargest(full) },
    ({ loss, metrics }, index) => {
      const results = listResults(turn, { ...metrics, loss });
      if (all[index] === undefined) onStep(results);
      all[index] = results;
    },
    { round, changed: unwatched(() => sync.push(model)) },
  );
  unwatched(() => sync.pull(model, batches.length));
  return all;
}

/**
 * Returns the means over batches of the turn's size, of which the last may have any. A check is
 * one batch, which is not reported.
 */
export async function evaluateBatches(
  turn: Turn,
  batches: readonly Rows[],
  purpose: 'validation' | 'check',
): Promise<Results> {
  const { pool, sync, model, round, batchSize } = turn;
  const source: EvaluationRequest['source'] = {
    bytes: measureLargest(batches),
    until: () => undefined,
    at: ({ start }) => {
      const index = Math.min(start / batchSize, batches.length - 1);
      return batchOf(sliceRows(batches[index]!, start - index * batchSize), turn);
    },
  };
  const samples = batches.reduce((sum, { ids }) => sum + ids.length, 0);
  const isCheck = purpose === 'check';
  const request = { evaluation: 0, samples, source, isReported: !isCheck, isOnce: isCheck };
  const changed = unwatched(() => sync.push(model));
  const { metrics } = await pool.evaluate(request, { round, changed });
  return listResults(turn, metrics);
}
