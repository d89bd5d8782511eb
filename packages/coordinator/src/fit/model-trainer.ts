/**
 * Trains one model of a script on batches. It starts workers when they are needed, and keeps them
 * for the next call. No result depends on whether they were kept.
 */
import { lossAndMetrics } from '@lockstep/models';
import { type LayersModel, sha256, type Tf } from '@lockstep/shared';
import { conform } from './conform.ts';
import { checkRealTargets, chooseSharding, type Sharding } from './differences.ts';
import { type DrivenRun, type Results, startDrivenRun } from './driven-run.ts';
import { createMirror, type Mirror } from './mirror.ts';
import {
  describeModel,
  type Description,
  firstChange,
  metricNames,
  recipeText,
} from './model-recipe.ts';
import { warnOnce } from './notices.ts';
import type { FitOptions } from './options.ts';
import { OrderLength } from './order-length.ts';
import { refuseOwnState } from './own-state.ts';
import {
  type Field,
  type Rows,
  sliceRows,
  specsOf,
  tensorsOf,
  withoutClassWeights,
} from './rows.ts';
import { refuse } from './script-tf.ts';
import { unwatched } from './weight-watch.ts';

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

interface Workers {
  /** Equal for calls that these workers can serve, if the model's description is equal too. */
  readonly key: string;
  description: Description;
  readonly run: DrivenRun;
  readonly sharding: Sharding;
  readonly mirror: Mirror;
  readonly orderLength: OrderLength;
}

/** Relative difference of two losses from which models differ: more than a GPU's TF32 explains. */
const lossTolerance = 0.01;

/** The first batch of so many calls is checked in the script, which slows `trainOnBatch`. */
const mostCheckedCalls = 8;
/** The longest run that the option `steps` allows: more than any script reaches. */
const mostSteps = 2 ** 31;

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
  private workers: Workers | undefined;
  private starting: DrivenRun | undefined;
  private closing: Promise<void> | undefined;
  private call: Call | undefined;
  private checkedCalls = 0;
  /** Hashes of the recipes for which workers have computed the script's loss. */
  private readonly verified = new Set<string>();

  constructor(tf: Tf, steps: number) {
    this.tf = tf;
    this.steps = steps;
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
    const { run, mirror, sharding, orderLength } = await this.prepare(call, batches, true);
    if (isFirst && (this.checkedCalls += 1) <= mostCheckedCalls)
      unwatched(() => checkRealTargets(this.tf, call.model, batches[0]!, sharding));
    const all: Results[][] = [];
    for (const alike of inOrders(batches, call.batchSize, false))
      for (let start = 0; start < alike.length;) {
        if (all.length > 0 && call.model.stopTraining) return all.flat();
        const order = alike.slice(start, (start += orderLength.steps));
        const startMs = performance.now();
        let trainedMs = startMs;
        const results = await run.train(order, mirror.push(call.model), (each) => {
          trainedMs = performance.now();
          onStep(each);
        });
        all.push(results);
        mirror.pull(call.model, order.length);
        this.steps += order.length;
        orderLength.note(order.length, trainedMs - startMs, performance.now() - trainedMs);
      }
    return all.flat();
  }

  /** Evaluates batches, after a call's first `train`. Returns means, each with its samples. */
  async evaluate(call: Call, given: readonly Rows[]): Promise<[Results, number][]> {
    const batches = this.conformed(call, given);
    const { run, mirror, sharding } = await this.prepare(call, batches, false);
    if (!sharding.isMean && batches.some(({ ids }) => ids.length > call.batchSize))
      warnOnce(
        `Validation runs in batches of at most ${call.batchSize} samples, so what is no mean over samples differs from model.fit's.`,
      );
    const all: [Results, number][] = [];
    for (const order of inOrders(batches, call.batchSize, true)) {
      const samples = order.reduce((sum, { ids }) => sum + ids.length, 0);
      all.push([await run.evaluate(order, mirror.push(call.model), true), samples]);
    }
    return all;
  }

  /** Ends the workers. A call that is under way rejects with `reason`. */
  async close(reason?: unknown): Promise<void> {
    const run = this.starting ?? this.workers?.run;
    this.workers = undefined;
    // New workers may need the ports of those that are still ending.
    await (this.closing = run?.close(reason) ?? this.closing);
  }

  private conformed(call: Call, batches: readonly Rows[]): Rows[] {
    const { fields } = call.first ?? batches[0]!;
    return unwatched(() => batches.map((rows) => conform(this.tf, call.model, fields, rows)));
  }

  /** Returns workers that have the script's model as it is now, and take these batches. */
  private async prepare(call: Call, batches: readonly Rows[], trains: boolean): Promise<Workers> {
    this.call = call;
    const description = describeModel(this.tf, call.model);
    const first = (call.first ??= { description, fields: batches[0]!.fields });
    const change = firstChange(first.description, description);
    if (change !== undefined)
      refuse(
        `${change} has changed during training, and workers still have what it was. Change it between two calls, such as those of a loop with epochs: 1.`,
      );
    if (trains)
      for (const { ids } of batches) call.batchSize = Math.max(call.batchSize, ids.length);
    const key = JSON.stringify([specsOf(first.fields), call.batchSize, call.options]);
    const kept = this.workers;
    if (
      kept?.key === key &&
      kept.run.isAlive() &&
      firstChange(kept.description, description) === undefined
    )
      return kept;
    await this.close();
    const started = await this.start(call, batches[0]!);
    // The script's layers have been called since, and may have filled caches.
    first.description = describeModel(this.tf, call.model);
    return (this.workers = { ...started, key, description: first.description });
  }

  private async start(call: Call, rows: Rows): Promise<Omit<Workers, 'key' | 'description'>> {
    const { tf } = this;
    const { model, options, batchSize, samples } = call;
    const { fields } = call.first!;
    options.signal?.throwIfAborted();
    const recipe = recipeText(tf, model, { batchSize, data: specsOf(fields) });
    unwatched(() => refuseOwnState(tf, model, fields, batchSize));
    const sharding = unwatched(() => chooseSharding(tf, model, fields, batchSize, options.shards));
    const firstRound = this.steps;
    const { signal: _, ...lasting } = options;
    const run = (this.starting = startDrivenRun({
      recipe,
      fields,
      batchSize,
      sharding,
      samples,
      options: lasting,
      metricNames: metricNames(model),
      firstRound,
      expectedSteps: () =>
        Math.min(mostSteps, Math.max(this.call!.lastStep, this.steps) - firstRound),
      announce: (sentence) => this.call!.announce(sentence),
    }));
    try {
      const mirror = createMirror(tf, model, await run.ready);
      if (!this.verified.has(sha256(recipe))) {
        // Two samples are two shards, whose mean is the script's loss only if that is a mean.
        const few = unwatched(() => checkRealTargets(tf, model, sliceRows(rows, 0, 2), sharding))
          ? 2
          : 1;
        const probe = {
          ...sliceRows(rows, 0, sharding.isMean ? few : batchSize),
          fields: withoutClassWeights(rows.fields),
        };
        const theirs = run.evaluate([probe], mirror.push(model), false);
        await compareLosses(tf, model, probe, theirs);
        this.verified.add(sha256(recipe));
      }
      return { run, sharding, mirror, orderLength: new OrderLength() };
    } catch (error) {
      await run.close();
      throw error;
    } finally {
      this.starting = undefined;
    }
  }
}

/** Refuses a model whose loss for a few samples is another in the script than on the workers. */
async function compareLosses(
  tf: Tf,
  model: LayersModel,
  rows: Rows,
  evaluation: Promise<Results>,
): Promise<void> {
  const compute = (): number =>
    tf.tidy(() => {
      const batch = tensorsOf(tf, rows);
      const inputs = model.inputs.map((_, index) => batch[`x${index}`]!);
      // `predictOnBatch` would insist on the size of a `batchInputShape`, which `model.fit` does
      // not.
      const outputs = model.predict(inputs, { batchSize: rows.ids.length });
      return lossAndMetrics(tf, model, [outputs].flat(), batch)[0].dataSync()[0]!;
    });
  const [[theirs], ours] = await Promise.all([
    evaluation,
    Promise.resolve().then(() => unwatched(compute)),
  ]);
  const isClose = Math.abs(theirs! - ours) <= lossTolerance * Math.abs(ours) + 1e-5;
  // A model that draws noise outside of training differs from itself, and cannot be compared.
  if (!isClose && Number.isFinite(ours) && unwatched(compute) === ours)
    refuse(
      `Workers compute the loss ${theirs} for the first samples, and the script's model ${ours}, so they have another model. Does a layer or a loss depend on something that is neither in getConfig() nor in a variable?`,
    );
}
