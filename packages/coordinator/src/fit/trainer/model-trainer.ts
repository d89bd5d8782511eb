/**
 * Trains one model of a script on batches, with a pool of workers. No result depends on what they
 * have computed before.
 */
import {
  type LayersModel,
  optimizeLater,
  type Replay,
  type Split,
  type Tf,
} from '@lockstep/shared';
import { isLarge } from '../script/check-budget.ts';
import { checkCopy } from '../checks/compare-copy.ts';
import { compareLosses } from '../checks/compare-losses.ts';
import { conform } from './conform.ts';
import { describeModel, type Description, firstChange, modelKey } from '../copy/model-recipe.ts';
import { findSource, type ModelSource } from '../copy/model-source.ts';
import { warnOnce } from '../script/notices.ts';
import type { FitOptions } from '../script/options.ts';
import { RequestLength } from './request-length.ts';
import { refuseOwnState } from '../checks/own-state.ts';
import { acquirePool, type SharedPool } from '../pool/shared-pool.ts';
import {
  evaluateBatches,
  type OnStep,
  replayRows,
  type Results,
  trainBatches,
  type Turn,
} from '../pool/turn.ts';
import type { Field, Rows } from '../script/rows.ts';
import { canComputeMetrics } from '../copy/script-metrics.ts';
import { refuse } from '../script/script-tf.ts';
import {
  chooseSharding,
  describeSharding,
  normalizesBatches,
  type Sharding,
  unsplit,
} from '../copy/sharding.ts';
import { unwatched } from '../script/weight-watch.ts';

/** One call of `fit`, `fitDataset` or `trainOnBatch`. */
export interface Call {
  readonly model: LayersModel;
  readonly options: FitOptions;
  /** The fields of the call's first batch, and the model as workers have it. */
  first?: {
    readonly description: Description;
    readonly source: ModelSource;
    readonly fields: readonly Field[];
  };
  /** Whether only a dataset has run since the last batch. It is read ahead, so it must change nothing. */
  isReadingAhead?: boolean;
  /** Names the last change that the script has made to the model during this call. */
  lastChange?: string;
  /** The size of the largest batch so far. */
  batchSize: number;
  /** Whether Lockstep shuffles the samples of this call. */
  isShuffled: boolean;
  /** Estimates for progress reports: the samples in an epoch, and the step at the call's end. */
  samples: number;
  lastStep: number;
  announce: (sentence: string) => void;
}

export interface TrainingWatch {
  readonly onStep: OnStep;
  /** Called about every two seconds, with a batch that was just trained, and a way to replay it. */
  afterRequest(rows: Rows, replay: () => Promise<Replay>): Promise<void>;
}

/** The first batch of so many calls is checked in the script, which slows `trainOnBatch`. */
const mostCheckedCalls = 8;
/** A model whose check takes the script so much processor time is checked only once. */
const slowCheckMs = 300;
/** A model that changes after so many single steps in a row is warned of. */
const changesBeforeWarning = 3;

/**
 * Groups batches into requests. Consecutive batches of the full size share one. With
 * `mayEndWithOther`, it may end with a batch of another size.
 */
function groupIntoRequests(
  batches: readonly Rows[],
  batchSize: number,
  mayEndWithOther: boolean,
): Rows[][] {
  const requests: Rows[][] = [];
  const isUsual = (rows: Rows | undefined): boolean => rows?.ids.length === batchSize;
  for (const [index, rows] of batches.entries())
    if (isUsual(batches[index - 1]) && (isUsual(rows) || mayEndWithOther))
      requests.at(-1)!.push(rows);
    else requests.push([rows]);
  return requests;
}

export class ModelTrainer {
  /** The steps that the model has had. They key shuffling and noise. */
  steps: number;
  /** The largest batch that `trainOnBatch` has had. */
  largestBatch = 0;
  private readonly tf: Tf;
  /** Why the workers' copy of the model, as it is now, could not be checked. */
  private whyUnchecked: string | undefined;
  /** The pool of the call under way. */
  private pool: SharedPool | undefined;
  /** The model as it was last described, its `modelKey`, and its steps at that time. */
  private known:
    | { readonly description: Description; readonly key: string; readonly steps: number }
    | undefined;
  /** Its `modelKey` before that, and how often in a row it has become another after one step. */
  private formerKey: string | undefined;
  private changesInARow = 0;
  private requestLength = new RequestLength();
  private checkedCalls = 0;

  constructor(tf: Tf, steps: number) {
    this.tf = tf;
    this.steps = steps;
  }

  /** Whether the next call compares its first samples' loss on the workers and in the script. */
  get isChecking(): boolean {
    return this.checkedCalls < mostCheckedCalls;
  }

  /**
   * Trains on batches, and leaves the result in the script's model. Returns that of each batch, of
   * which there are fewer if the script sets `stopTraining` meanwhile.
   */
  async train(call: Call, given: readonly Rows[], watch?: TrainingWatch): Promise<Results[]> {
    const isFirst = call.first === undefined;
    const batches = this.conformed(call, given);
    for (const { ids } of batches) call.batchSize = Math.max(call.batchSize, ids.length);
    unwatched(() => this.prepare(call, batches[0]!));
    const sharding = await this.findSharding(call, batches[0]!);
    if (isFirst && this.isChecking) {
      this.checkedCalls += 1;
      const { scriptMs } = await this.takeTurn(call, sharding, (turn) =>
        compareLosses(turn, batches[0]!),
      );
      if (scriptMs > slowCheckMs) this.checkedCalls = mostCheckedCalls;
    }
    // Only now, since the workers say more about a model that they cannot compute either.
    if (this.whyUnchecked !== undefined && call.options.allowUnchecked !== true)
      refuse(
        `The workers' copy of the model cannot be compared with the script's. ${this.whyUnchecked}. To train the copy as it is, give lockstep: { allowUnchecked: true }.`,
      );
    const { requestLength } = this;
    const all: Results[][] = [];
    for (const alike of groupIntoRequests(batches, call.batchSize, false))
      for (let start = 0; start < alike.length;) {
        if (all.length > 0 && call.model.stopTraining) return all.flat();
        const requested = alike.slice(start, start + requestLength.steps);
        start += requested.length;
        const isShortSum = sharding.sums && requested[0]!.ids.length < call.batchSize;
        const own = isShortSum ? { ...sharding, ...unsplit, sums: undefined } : sharding;
        await this.takeTurn(call, own, async (turn) => {
          const startMs = performance.now();
          let trainedMs = startMs;
          const results = await trainBatches(turn, requested, (...step) => {
            trainedMs = performance.now();
            watch?.onStep(...step);
          });
          all.push(results);
          this.steps += requested.length;
          requestLength.note(requested.length, trainedMs - startMs, performance.now() - trainedMs);
          await watch?.afterRequest(requested[0]!, () => replayRows(turn, requested[0]!));
        });
      }
    return all.flat();
  }

  /** Evaluates batches, after a call's first `train`. Returns means, each with its samples. */
  async evaluate(call: Call, given: readonly Rows[]): Promise<[Results, number][]> {
    const batches = this.conformed(call, given);
    this.prepare(call, batches[0]!);
    const trained = await this.findSharding(call, batches[0]!);
    // Only training returns outputs, so the metrics of a validation need whole batches.
    const sharding = (trained.returnsOutputs ?? trained.sums) ? unsplit : trained;
    // Larger batches than those of training are cut to that size, which only a mean allows.
    const batchSize = sharding.isMean
      ? call.batchSize
      : batches.reduce((most, { ids }) => Math.max(most, ids.length), call.batchSize);
    const all: [Results, number][] = [];
    for (const requested of groupIntoRequests(batches, batchSize, true)) {
      const samples = requested.reduce((sum, { ids }) => sum + ids.length, 0);
      const evaluate = (turn: Turn): Promise<Results> =>
        evaluateBatches(turn, requested, 'validation');
      all.push([await this.takeTurn({ ...call, batchSize }, sharding, evaluate), samples]);
    }
    return all;
  }

  /** Ends the call under way, which rejects with `reason`, and the workers that only it needs. */
  async close(reason?: unknown): Promise<void> {
    await this.pool?.abandon(this, reason);
  }

  /** Keeps the workers for a later call, at the end of this one. */
  release(): void {
    this.pool?.release();
    this.pool = undefined;
  }

  private conformed(call: Call, batches: readonly Rows[]): Rows[] {
    const { fields } = call.first ?? batches[0]!;
    return unwatched(() => batches.map((rows) => conform(this.tf, call.model, fields, rows)));
  }

  /** Checks the script's model as it is now. */
  private prepare(call: Call, { fields }: Rows): void {
    const { tf } = this;
    const { model, batchSize } = call;
    const description = describeModel(tf, model);
    const change = call.first && firstChange(call.first.description, description);
    if (change !== undefined && call.isReadingAhead === true)
      refuse(
        `${change} has changed while the dataset was read, and batches are read ahead of training. Change it in a callback, such as onBatchBegin. If the model does not need it, keep it in another object.`,
      );
    if (change !== undefined) call.lastChange = change;
    // After a change, training goes on as in a new call.
    if (call.first === undefined || change !== undefined) {
      const known = call.first?.fields ?? fields;
      this.noteChanges(call, known, description);
      const source = findSource({ tf, model, fields: known, batchSize }, this.known!.key);
      call.first = { description: this.known!.description, source, fields: known };
    }
  }

  /** Decides how the call's batches are cut, once for each kind of model, size and order. */
  private async findSharding(call: Call, rows: Rows): Promise<Sharding> {
    const { model, batchSize, isShuffled, options, announce } = call;
    const { shardings } = call.first!.source;
    const key = `${batchSize} ${isShuffled} ${options.shards} ${options.isPerShard}`;
    if (shardings.has(key)) return shardings.get(key)!;
    const known: Split = unwatched(() => normalizesBatches(model)) ? { normalizes: true } : {};
    const prove = async (how: Pick<Sharding, 'returnsOutputs'>): Promise<Split> => {
      if (this.sourceFor(call, how).isKnownMean || options.isPerShard === true) return known;
      const usual = { ...chooseSharding(known, call, options), ...how, awaitsProof: true } as const;
      return { ...known, ...(await this.takeTurn(call, usual, async ({ pool }) => pool.split)) };
    };
    let split = await prove({});
    let how: Pick<Sharding, 'returnsOutputs'> = {};
    // The obstacle may be a metric's, even if the whole function could not be traced.
    if (
      split.obstacle !== undefined &&
      chooseSharding(known, call, options).shards > 1 &&
      unwatched(() => canComputeMetrics(this.tf, model, rows, batchSize))
    ) {
      split = await prove({ returnsOutputs: true });
      if (split.obstacle === undefined) how = { returnsOutputs: true };
    }
    const sharding = { ...chooseSharding(split, call, options), ...how };
    describeSharding(split, sharding, batchSize, options, announce);
    shardings.set(key, sharding);
    return sharding;
  }

  private sourceFor(
    { model, batchSize, first }: Call,
    how: Pick<Sharding, 'returnsOutputs'>,
  ): ModelSource {
    const { source, fields } = first!;
    if (how.returnsOutputs !== true) return source;
    return unwatched(() =>
      findSource({ tf: this.tf, model, fields, batchSize }, source.modelKey, true),
    );
  }

  /** Checks a model that is new, or has changed since its last call. */
  private noteChanges(
    { model, batchSize, announce, lastChange }: Call,
    fields: readonly Field[],
    now: Description,
  ): void {
    const { tf, known, steps } = this;
    const change = known && firstChange(known.description, now);
    if (known !== undefined && change === undefined) return;
    if (isLarge(model, fields)) {
      announce("Checking the model's layers and loss.");
      // The checks run the compiler once, and optimizing it would take longer than they do.
      optimizeLater();
    }
    unwatched(() => {
      refuseOwnState({ tf, model, fields, batchSize });
      this.whyUnchecked = checkCopy({ tf, model, fields, batchSize }, lastChange !== undefined);
    });
    // The script's layers have been called, and may have filled caches.
    const description = describeModel(tf, model);
    const key = modelKey(model, description);
    // Workers keep both forms of a model that changes back and forth.
    const isCostly = known?.steps === steps - 1 && key !== this.formerKey;
    this.changesInARow = isCostly ? this.changesInARow + 1 : 0;
    if (this.changesInARow === changesBeforeWarning)
      warnOnce(
        `${change} changes in every step, and workers compile the model anew for each value, which is slow. Change it less often, or pass it as an input of the model or a column of the targets.`,
      );
    this.formerKey = known?.key;
    this.known = { description, key, steps };
    this.requestLength = new RequestLength();
    this.checkedCalls = Math.min(this.checkedCalls, mostCheckedCalls - 1);
  }

  private takeTurn<Result>(
    call: Call,
    sharding: Sharding,
    work: (turn: Turn) => Promise<Result>,
  ): Promise<Result> {
    const { model, options, batchSize, samples, announce } = call;
    const stepsLeft = (): number => Math.max(0, call.lastStep - this.steps);
    const trained = {
      tf: this.tf,
      model,
      owner: this,
      source: this.sourceFor(call, sharding),
      round: this.steps,
    };
    const request = { ...trained, batchSize, sharding, options, samples, stepsLeft, announce };
    this.pool ??= acquirePool(options);
    return this.pool.takeTurn(request, work);
  }
}
