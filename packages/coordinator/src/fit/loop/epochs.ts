/** The loop of `model.fit` and `model.fitDataset`, with workers that compute the batches. */
import type { LayersModel } from '@lockstep/shared';
import { type CallbackArgs, type Callbacks, createCallbacks, type Logs } from './callbacks.ts';
import type { Context } from './calls.ts';
import type { Results } from '../pool/turn.ts';
import { watchDataset } from './dataset-watch.ts';
import { type EpochData, inGroups } from './epoch-data.ts';
import type { EpochRecord, JournalCall, WeightedResults } from '../journal/journal.ts';
import { LearningWatch } from './learning-watch.ts';
import { warnOnce } from '../script/notices.ts';
import { createProgressBar, type ProgressBar } from './progress-bar.ts';
import type { Rows } from '../script/rows.ts';
import { SampleHash } from './sample-hash.ts';
import { internalsOf, refuse } from '../script/script-tf.ts';
import { watchWeights, type WeightWatch } from '../script/weight-watch.ts';

export type History = LayersModel['history'];

export interface EpochArgs extends CallbackArgs {
  readonly epochs?: number | undefined;
  readonly initialEpoch?: number | undefined;
  readonly verbose?: number | undefined;
  readonly shuffle?: boolean | undefined;
}

function meansOf(parts: readonly WeightedResults[]): Results {
  const samples = parts.reduce((sum, [, count]) => sum + count, 0);
  const totalOf = (index: number): number =>
    parts.reduce((sum, [results, count]) => sum + results[index]! * count, 0);
  return (parts[0]?.[0] ?? []).map((_, index) => totalOf(index) / samples);
}

export async function runEpochs(
  context: Context,
  data: EpochData,
  args: EpochArgs,
): Promise<History> {
  const watch = watchWeights(context.tf, context.call.model);
  const loop = new EpochLoop(context, data, args, watch);
  try {
    return await loop.run();
  } finally {
    loop.bar.erase();
    watch.close();
  }
}

class EpochLoop {
  readonly bar: ProgressBar;
  private readonly context: Context;
  private readonly data: EpochData;
  private readonly names: readonly string[];
  private readonly params;
  private readonly callbacks: Callbacks;
  private readonly journal: JournalCall | undefined;
  private readonly learning: LearningWatch;
  /** Whether reading a batch uses the model, which must then have had all batches before it. */
  private dataUsesModel = false;

  constructor(context: Context, data: EpochData, args: EpochArgs, watch: WeightWatch) {
    const { tf, call } = context;
    this.context = context;
    this.data = data;
    this.names = internalsOf(call.model).getDedupedMetricsNames();
    const doValidation = data.validation !== undefined;
    const metrics = [
      ...this.names,
      ...(doValidation ? this.names.map((name) => `val_${name}`) : []),
    ];
    const epochs = args.epochs ?? 1;
    const initialEpoch = args.initialEpoch ?? 0;
    const verbose = args.verbose ?? 1;
    this.params = { ...data.params, epochs, initialEpoch, verbose, doValidation, metrics };
    const isResumable = context.journal !== undefined;
    this.callbacks = createCallbacks(tf, call.model, args, this.params, watch, isResumable);
    this.bar = createProgressBar(verbose, epochs, data.batchCount ?? data.params.steps);
    this.journal = context.journal?.begin(
      context,
      [data.params, doValidation, args.shuffle],
      data.rows,
    );
    const steps = (epochs - initialEpoch) * (data.batchCount ?? data.params.steps ?? Infinity);
    this.learning = new LearningWatch(context, steps, this.bar.erase);
    call.announce = this.bar.logLine;
  }

  async run(): Promise<History> {
    const { tf, call, trainer } = this.context;
    const { callbacks, journal, data } = this;
    const { epochs, initialEpoch } = this.params;
    const history = new tf.History();
    call.model.history = history;
    history.setParams(this.params as never);
    await history.onTrainBegin();
    await callbacks.call('onTrainBegin', [{}]);
    call.model.stopTraining = false;
    for (let epoch = initialEpoch; epoch < epochs && !call.model.stopTraining; epoch += 1) {
      call.lastStep =
        trainer.steps +
        Math.ceil(epochs - epoch) * Math.max(1, data.batchCount ?? data.params.steps ?? 1);
      const recorded = await journal?.recordedEpoch(epoch);
      const skipped = recorded && journal!.usingWeights;
      await callbacks.call('onEpochBegin', [epoch, {}], skipped);
      this.bar.beginEpoch(epoch);
      // With `batchesPerEpoch`, a dataset goes on where the last epoch has ended.
      const hasNewSamples =
        epoch === initialEpoch || (data.rows === undefined && data.batchCount !== undefined);
      const hash = journal && hasNewSamples ? new SampleHash() : undefined;
      const mayWarmUp = epoch === initialEpoch && callbacks.count > 0;
      const record =
        recorded === undefined ? await this.train(hash, mayWarmUp) : await this.replay(recorded);
      const logs = {
        ...this.named(meansOf(record.validation), 'val_'),
        ...this.named(meansOf(record.batches)),
      };
      for (const [name, value] of Object.entries(logs))
        if (!Number.isFinite(value))
          warnOnce(
            `The epoch's value of '${name}' is not finite. Does that loss or metric divide by zero?`,
          );
      if (recorded === undefined) this.bar.endEpoch(logs);
      await callbacks.call('onEpochEnd', [epoch, logs], skipped);
      await history.onEpochEnd(epoch, logs);
      const [keeper] = callbacks.keepingWeights;
      const kept = keeper !== undefined && { weightKeeper: keeper };
      await journal?.completeEpoch(epoch, { ...record, ...kept }, callbacks.usingWeights);
    }
    this.learning.conclude();
    const wasEnded = await journal?.isEndRecorded();
    if (wasEnded === true) await journal!.restoreWeights();
    await callbacks.call('onTrainEnd', [{}], wasEnded === true ? journal!.usingWeights : undefined);
    await journal?.completeCall(callbacks.usingWeights);
    return history;
  }

  private named(results: Results, prefix = ''): Logs {
    return Object.fromEntries(results.map((value, index) => [prefix + this.names[index]!, value]));
  }

  /** Goes through an epoch that was trained before the script was started again. */
  private async replay(record: EpochRecord): Promise<EpochRecord> {
    const { usingWeights, checkSamples, checkCallbacks } = this.journal!;
    checkCallbacks(record);
    let isRead = false;
    await checkSamples(record, () => {
      isRead = true;
      return this.hashSamples(record);
    });
    if (!isRead) await this.data.skip(record.batches.length);
    this.context.trainer.steps += record.batches.length;
    for (const [batch, [results, size]] of this.callbacks.needsBatches
      ? record.batches.entries()
      : []) {
      await this.callbacks.call('onBatchBegin', [batch, { batch, size }], usingWeights);
      await this.callbacks.call(
        'onBatchEnd',
        [batch, { batch, size, ...this.named(results) }],
        usingWeights,
      );
    }
    return record;
  }

  /** Reads the samples that the script now gives for a recorded epoch, and hashes them. */
  private async hashSamples({ batches, validation, isStopped }: EpochRecord): Promise<string> {
    const hash = new SampleHash();
    let left = isStopped ? batches.length : Infinity;
    for await (const rows of this.data.batches(this.context.trainer.steps)) {
      hash.add(rows);
      if ((left -= 1) === 0) break;
    }
    if (validation.length > 0)
      for await (const rows of this.data.validation?.() ?? []) hash.add(rows, 'validation');
    return hash.digest();
  }

  /** `hash`: gets the samples of the epoch. */
  private async train(hash: SampleHash | undefined, mayWarmUp: boolean): Promise<EpochRecord> {
    const { call, trainer } = this.context;
    const { callbacks, data, bar, learning } = this;
    const batches: WeightedResults[] = [];
    let validation: WeightedResults[] | undefined;
    for await (const group of this.groups()) {
      const batch = batches.length;
      const size = group[0]!.ids.length;
      call.samples = data.params.samples ?? size * (data.batchCount ?? data.params.steps ?? 1);
      if (callbacks.needsBatches) await callbacks.call('onBatchBegin', [batch, { batch, size }]);
      call.isReadingAhead =
        data.rows === undefined && batch > 0 && !callbacks.needsBatches && !this.dataUsesModel;
      learning.beforeTraining(group[0]!);
      const all = await trainer.train(call, group, {
        onStep: (results, updateNorm) => {
          learning.addStep(results[0]!, updateNorm);
          bar.advance(this.named(results));
        },
        afterRequest: (rows, replay) => learning.judge(rows, replay, mayWarmUp),
      });
      for (const [index, results] of all.entries()) {
        batches.push([results, group[index]!.ids.length]);
        hash?.add(group[index]!);
      }
      // `model.fit` validates before the last batch's callback, and `model.fitDataset` after it.
      if (data.rows !== undefined && batches.length === data.batchCount)
        validation = await this.validate(hash);
      if (callbacks.needsBatches) {
        bar.erase();
        await callbacks.call('onBatchEnd', [batch, { batch, size, ...this.named(all[0]!) }]);
      }
      if (call.model.stopTraining) break;
    }
    const isComplete =
      data.batchCount === undefined ? !call.model.stopTraining : batches.length === data.batchCount;
    validation ??= isComplete && batches.length > 0 ? await this.validate(hash) : [];
    return {
      batches,
      validation,
      ...(hash && { samples: hash.digest() }),
      ...(call.model.stopTraining && { isStopped: true }),
    };
  }

  /** Yields an epoch's batches. While a group of a dataset is trained, the next one is read. */
  private async *groups(): AsyncIterable<Rows[]> {
    const { call, trainer } = this.context;
    const isStepwise = (): boolean =>
      this.callbacks.needsBatches || this.dataUsesModel || call.model.stopTraining;
    const batches = this.data.batches(trainer.steps);
    if (this.data.rows !== undefined) return yield* inGroups(batches, isStepwise);
    // The first batch goes alone: it shows whether reading uses the model.
    let isFirst = true;
    let earlyDeed: string | undefined;
    const endWatch = watchDataset(call.model, this.data.isReading, (deed) => {
      if (!isFirst && !isStepwise()) earlyDeed ??= deed;
      this.dataUsesModel = true;
    });
    const groups = inGroups(batches, () => isFirst || isStepwise());
    const read = async (): Promise<Rows[] | undefined> => {
      const { value } = await groups.next();
      isFirst = false;
      return value;
    };
    try {
      for (let group = await read(); group !== undefined;) {
        if (earlyDeed !== undefined) return;
        const ahead = isStepwise() ? undefined : read();
        // If training fails, nobody awaits it.
        ahead?.catch(() => {});
        yield group;
        group = await (ahead ?? read());
      }
    } finally {
      endWatch();
      // Also if the loop has ended early, since the dataset may have stopped it.
      if (earlyDeed !== undefined)
        refuse(
          `The dataset, or code that runs while it is read, ${earlyDeed}. Its batches are read ahead of training, so that happens too early. To have one batch read at a time, give any callback for batches, such as callbacks: { onBatchEnd() {} }.`,
        );
    }
  }

  private async validate(hash: SampleHash | undefined): Promise<WeightedResults[]> {
    const { call, trainer } = this.context;
    const parts: WeightedResults[] = [];
    for await (const group of inGroups(this.data.validation?.() ?? [], () => false)) {
      parts.push(...(await trainer.evaluate(call, group)));
      for (const rows of group) hash?.add(rows, 'validation');
    }
    return parts;
  }
}
