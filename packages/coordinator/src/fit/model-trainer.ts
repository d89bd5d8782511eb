/**
 * Trains one model of a script on batches, with a pool of workers. No result depends on what they
 * have computed before.
 */
import type { LayersModel, Tf } from '@lockstep/shared';
import { compareLosses } from './compare-losses.ts';
import { conform } from './conform.ts';
import {
  checkRealTargets,
  chooseSharding,
  probeDivisibility,
  type Sharding,
  type Shardings,
} from './differences.ts';
import { type Caller, type Position, type Results, ScriptPool } from './script-pool.ts';
import {
  describeModel,
  type Description,
  firstChange,
  metricNames,
  modelKey,
  recipeText,
  weightNames,
} from './model-recipe.ts';
import { warnOnce } from './notices.ts';
import type { FitOptions } from './options.ts';
import { OrderLength } from './order-length.ts';
import { refuseOwnState } from './own-state.ts';
import { type Field, type Rows, specsOf } from './rows.ts';
import { refuse } from './script-tf.ts';
import { createWeightSync } from './weight-sync.ts';
import { unwatched } from './weight-watch.ts';
import {
  acquirePool,
  closePool,
  makeRoomForPool,
  type KeptPool,
  releasePool,
} from './idle-pools.ts';

/** One call of `fit`, `fitDataset` or `trainOnBatch`. */
export interface Call {
  readonly model: LayersModel;
  readonly options: FitOptions;
  /** The model at the call's first batch, and that batch's fields. */
  first?: { description: Description; readonly fields: readonly Field[] };
  /** The size of the largest batch so far. */
  batchSize: number;
  /** Estimates for progress reports: the samples in an epoch, and the step at the call's end. */
  samples: number;
  lastStep: number;
  announce: (sentence: string) => void;
}

/** The first batch of so many calls is checked in the script, which slows `trainOnBatch`. */
const mostCheckedCalls = 8;

/** Splits batches into orders: those of the usual size go together, and may end with another. */
function inOrders(batches: readonly Rows[], batchSize: number, mayEndWithOther: boolean): Rows[][] {
  const orders: Rows[][] = [];
  const isUsual = (rows: Rows | undefined): boolean => rows?.ids.length === batchSize;
  for (const [index, rows] of batches.entries())
    if (isUsual(batches[index - 1]) && (isUsual(rows) || mayEndWithOther))
      orders.at(-1)!.push(rows);
    else orders.push([rows]);
  return orders;
}

export class ModelTrainer {
  /** The steps that the model has had. They key shuffling and noise. */
  steps: number;
  /** The largest batch that `trainOnBatch` has had. */
  largestBatch = 0;
  private readonly tf: Tf;
  /** The pool of the call under way. */
  private kept: KeptPool | undefined;
  /** The model as it was last described, and its `modelKey`. */
  private known: { readonly description: Description; readonly key: string } | undefined;
  private orderLength = new OrderLength();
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
  async train(
    call: Call,
    given: readonly Rows[],
    onStep: (results: Results) => void = () => {},
  ): Promise<Results[]> {
    const isFirst = call.first === undefined;
    const batches = this.conformed(call, given);
    for (const { ids } of batches) call.batchSize = Math.max(call.batchSize, ids.length);
    const { pool, sync, sharding, position } = await this.prepare(call, batches[0]!);
    if (isFirst && this.isChecking) {
      const { tf } = this;
      this.checkedCalls += 1;
      await compareLosses(tf, call.model, batches[0]!, sharding, (rows) =>
        pool.evaluate([rows], position(), false),
      );
      unwatched(() => checkRealTargets(tf, call.model, batches[0]!, sharding));
    }
    const { orderLength } = this;
    const all: Results[][] = [];
    for (const alike of inOrders(batches, call.batchSize, false))
      for (let start = 0; start < alike.length;) {
        if (all.length > 0 && call.model.stopTraining) return all.flat();
        const order = alike.slice(start, (start += orderLength.steps));
        const startMs = performance.now();
        let trainedMs = startMs;
        const results = await pool.train(order, position(), (each) => {
          trainedMs = performance.now();
          onStep(each);
        });
        all.push(results);
        sync.pull(call.model, order.length);
        this.steps += order.length;
        orderLength.note(order.length, trainedMs - startMs, performance.now() - trainedMs);
      }
    return all.flat();
  }

  /** Evaluates batches, after a call's first `train`. Returns means, each with its samples. */
  async evaluate(call: Call, given: readonly Rows[]): Promise<[Results, number][]> {
    const batches = this.conformed(call, given);
    const { pool, sharding, position } = await this.prepare(call, batches[0]!);
    if (!sharding.isMean && batches.some(({ ids }) => ids.length > call.batchSize))
      warnOnce(
        `Validation pools in batches of at most ${call.batchSize} samples, so what is no mean over samples differs from model.fit's.`,
      );
    const all: [Results, number][] = [];
    for (const order of inOrders(batches, call.batchSize, true)) {
      const samples = order.reduce((sum, { ids }) => sum + ids.length, 0);
      all.push([await pool.evaluate(order, position(), true), samples]);
    }
    return all;
  }

  /** Ends the workers of the call under way, which rejects with `reason`. */
  async close(reason?: unknown): Promise<void> {
    const { kept } = this;
    if (kept !== undefined) await closePool(kept, reason);
  }

  /** Keeps the workers for a later call, at the end of this one. */
  release(): void {
    if (this.kept?.pool.isOpen === true) releasePool(this.kept);
    this.kept = undefined;
  }

  private conformed(call: Call, batches: readonly Rows[]): Rows[] {
    const { fields } = call.first ?? batches[0]!;
    return unwatched(() => batches.map((rows) => conform(this.tf, call.model, fields, rows)));
  }

  /** Returns a pool that can train the script's model as it is now, on batches like this one. */
  private async prepare(call: Call, { fields }: Rows) {
    const { tf } = this;
    const { model, batchSize } = call;
    const description = describeModel(tf, model);
    const change = call.first && firstChange(call.first.description, description);
    if (change !== undefined)
      refuse(
        `${change} has changed during training, and workers still have what it was. Change it between two calls, such as those of a loop with epochs: 1.`,
      );
    if (call.first === undefined) {
      call.first = { description, fields };
      await this.acquire(call);
    }
    const kept = this.kept!;
    const sharding = this.shardingOf(call, kept.shardings);
    const sync = kept.sync!;
    // Each order first takes over what the script has changed.
    const position = (): Position => ({
      round: this.steps,
      batchSize,
      sharding,
      changed: sync.push(model),
    });
    return { pool: kept.pool, sync, sharding, position };
  }

  /** Takes an idle pool, or starts one. */
  private async acquire(call: Call): Promise<void> {
    const { tf } = this;
    const { model, options } = call;
    const first = call.first!;
    if (this.known === undefined || firstChange(this.known.description, first.description)) {
      unwatched(() => refuseOwnState(tf, model, first.fields, call.batchSize));
      // The script's layers have been called, and may have filled caches.
      const description = (first.description = describeModel(tf, model));
      this.known = { description, key: modelKey(tf, model, description) };
      this.orderLength = new OrderLength();
      this.checkedCalls = Math.min(this.checkedCalls, mostCheckedCalls - 1);
    }
    const { signal: _, log, ...lasting } = options;
    const key = JSON.stringify([this.known.key, specsOf(first.fields), lasting]);
    const caller = {
      stepsLeft: () => Math.max(0, call.lastStep - this.steps),
      announce: (sentence: string) => call.announce(sentence),
      log,
    };
    const kept = (this.kept =
      acquirePool(key, this) ?? (await this.start(call, { key, options: lasting }, caller)));
    kept.pool.caller = caller;
    const network = await kept.pool.network();
    if (kept.user !== this || kept.sync === undefined)
      kept.sync = createWeightSync(tf, model, network, kept.weightNames);
    kept.user = this;
  }

  private async start(
    call: Call,
    { key, options }: Pick<KeptPool, 'key' | 'options'>,
    caller: Caller,
  ): Promise<KeptPool> {
    const { model, batchSize, samples } = call;
    const { fields } = call.first!;
    const recipe = recipeText(this.tf, model, { batchSize, data: specsOf(fields) });
    const shardings: Shardings = { bySize: new Map() };
    const first = { round: this.steps, batchSize, sharding: this.shardingOf(call, shardings) };
    await makeRoomForPool(this);
    call.options.signal?.throwIfAborted();
    const setup = { recipe, fields, samples, options, first, caller };
    const pool = new ScriptPool({ ...setup, metricNames: metricNames(model) });
    return { key, options, pool, weightNames: weightNames(model), shardings, user: this };
  }

  private shardingOf({ model, first, batchSize, options }: Call, known: Shardings): Sharding {
    if (!known.bySize.has(batchSize))
      unwatched(() => {
        if (known.divisibility?.dependsOnSize !== false)
          known.divisibility = probeDivisibility(this.tf, model, first!.fields, batchSize);
        const sharding = chooseSharding(model, known.divisibility, batchSize, options.shards);
        known.bySize.set(batchSize, sharding);
      });
    return known.bySize.get(batchSize)!;
  }
}
