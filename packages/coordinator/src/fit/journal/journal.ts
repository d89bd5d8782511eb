/**
 * Lets a script that is started again go on. The journal has an entry for each epoch, for each end
 * of a call and for each `trainOnBatch`, in the script's order, and the models as they were after
 * the last. The new process runs the script from its start, but gets recorded results in place of
 * training, and the saved models where the entries end.
 */
import { resolve } from 'node:path';
import { maximumRecipeBytes, weightsInOrder } from '@lockstep/models/core';
import { type LayersModel, LockstepError, makeDirectory, sha256, type Tf } from '@lockstep/shared';
import { hasOtherTensors, isFormerSetup } from '../../migrate/index.ts';
import { acquireLock } from '../../storage/disk/lock.ts';
import type { Results } from '../pool/turn.ts';
import { type JournalFiles, openJournalFiles } from './journal-files.ts';
import { isDisposed, restoreModel, saveModel } from './model-file.ts';
import { describeModel, type Description, hashFacts } from '../copy/model-recipe.ts';
import type { Call } from '../trainer/model-trainer.ts';
import { warnOnce } from '../script/notices.ts';
import type { Rows } from '../script/rows.ts';
import { learningRateOf, setLearningRate } from '../copy/script-optimizer.ts';
import { type ScriptVariables, watchVariables } from './script-variables.ts';
import { unwatched } from '../script/weight-watch.ts';

/** Means, and the number of samples that they are of. */
export type WeightedResults = readonly [Results, number];

export interface EpochRecord {
  readonly batches: readonly WeightedResults[];
  readonly validation: readonly WeightedResults[];
  /** The `SampleHash` of all these batches. Absent if an earlier epoch has had the same samples. */
  readonly samples?: string;
  /** Whether the script has stopped the training within the epoch. */
  readonly isStopped?: true;
  /** The position of a callback that has kept a copy of the weights or their score, as of the best epoch. */
  readonly weightKeeper?: number;
}

interface Entry {
  /** A hash of what the call trains and how. */
  readonly setup: string;
  /** The position of the model among those of the script. */
  readonly model: number;
  /** The epoch with its results. Absent at the end of a call. */
  readonly epoch?: EpochRecord & { readonly number: number };
  /** The state after the callbacks have run, and the positions of those that used the weights. */
  readonly learningRate: number;
  readonly stopsTraining: boolean;
  readonly usingWeights: readonly number[];
  /**
   * Hashes of what the script has changed in the model during the call, such as the weight of a loss
   * term, by name. Only if some callback uses the weights, and so would be skipped.
   */
  readonly changed?: Readonly<Record<string, string>>;
}

interface Script {
  readonly tf: Tf;
  readonly given: LayersModel;
  readonly call: Call;
}

/** Saving takes at most 5 % of the time: a checkpoint that took 1 s is followed by 20 s of training. */
const trainingPerSaving = 20;

const hashOf = ({ call: { model, options } }: Script, description: unknown[], args: unknown) => {
  const { seed, shards, precision, wire, isPerShard } = options;
  const parts = [...description, learningRateOf(model.optimizer), args];
  if (isPerShard === true) parts.push('isPerShard');
  return sha256(JSON.stringify([...parts, seed, shards, precision, wire])).slice(0, 16);
};

/**
 * Hashes begin with the version of the form in which `fit` copies a model. A change of that form
 * needs the next number, and the last one goes to `isFormerSetup`.
 */
const setupPrefix = '3:';

/** Hashes a call. If the entry that is due is of an earlier release, it takes that entry's hash. */
function hashOfSetup(script: Script, args: unknown, due: Entry | undefined): string {
  const { tf } = script;
  const { model } = script.call;
  if (due === undefined || !isFormerSetup(due.setup)) {
    // Only training finds out that a model needs more room, and a restarted script skips that.
    const facts = hashFacts(model, describeModel(tf, model, maximumRecipeBytes));
    return setupPrefix + hashOf(script, [facts], args);
  }
  if (script.call.options.allowUnchecked !== true)
    throw new LockstepError(
      'resume-invalid',
      "An earlier release has written the run directory, so Lockstep cannot check that the script's layers, losses and arguments are still the same. If they are, resume with lockstep: { allowUnchecked: true }. If a layer or a loss is the script's own, first see whether to train it again (docs/reference/upgrading.md).",
    );
  return due.setup;
}

const describeNow = ({ tf, call }: Script): Description =>
  unwatched(() => describeModel(tf, call.model, maximumRecipeBytes));

const hashOfFact = ({ facts }: Description, name: string): string =>
  sha256(JSON.stringify(facts.filter(({ what }) => what === name).map(({ text }) => text))).slice(
    0,
    16,
  );

/** `before`: what the call's last entry has found changed. */
function hashChanges(script: Script, before: Entry['changed']): Entry['changed'] {
  const { first, lastChange } = script.call;
  if (first === undefined) return before;
  const now = describeNow(script);
  const names = now.facts
    .filter(
      ({ what, text }, index) =>
        text !== first.description.facts[index]?.text ||
        what === lastChange ||
        before?.[what] !== undefined,
    )
    .map(({ what }) => what);
  if (names.length === 0) return undefined;
  return Object.fromEntries(names.map((name) => [name, hashOfFact(now, name)]));
}

/** Throws unless the replayed callbacks have brought the model to where the recorded ones had. */
function checkChanges(script: Script, changed: Entry['changed']): void {
  if (changed === undefined) return;
  const now = describeNow(script);
  const [name] =
    Object.entries(changed).find(([what, hash]) => hashOfFact(now, what) !== hash) ?? [];
  if (name !== undefined)
    throw new LockstepError(
      'resume-invalid',
      `${name} is not as it was before the restart, since callbacks that use the weights are skipped in the recorded epochs. Change values in a callback of their own, at the end of the list, and start the script again.`,
    );
}

const journals = new Map<string, Journal>();

/** Opens the journal of a run directory for one call, which must `release` it. */
export async function openJournal(runDir: string): Promise<Journal> {
  const directory = resolve(runDir);
  await journals.get(directory)?.saving;
  const lock = await acquireLock('run-directory', directory);
  try {
    await makeDirectory(directory);
    if (!journals.has(directory))
      journals.set(directory, new Journal(directory, await openJournalFiles(directory)));
    return Object.assign(journals.get(directory)!, { release: lock.release });
  } catch (error) {
    await lock.release();
    throw error;
  }
}

export type JournalCall = ReturnType<Journal['begin']>;

export class Journal {
  release: () => Promise<void> = async () => {};
  saving: Promise<void> | undefined;
  private readonly directory: string;
  private readonly files: JournalFiles<Entry>;
  private readonly models: Pick<Script, 'tf' | 'given'>[] = [];
  private variables: ScriptVariables | undefined;
  /** The number of stored entries that the script has gone through. */
  private replayed = 0;
  /** The positions of the models that `restoreWeights` has been called for. */
  private readonly withWeights = new Set<number>();
  private unsaved: Entry[] = [];
  /** The identities of all models' weights at the last entry. */
  private lastData: readonly object[] = [];
  private saveDueMs = 0;
  private hasFailed = false;

  constructor(directory: string, files: JournalFiles<Entry>) {
    this.directory = directory;
    this.files = files;
    const steps = files.entries.reduce((sum, { epoch }) => sum + (epoch?.batches.length ?? 0), 0);
    if (steps > 0)
      warnOnce(
        `Resuming after step ${steps}, from ${directory}. Until that step, calls return their recorded results, callbacks that use the weights are skipped, and other code sees the weights of that step. Models and variables that were made before the first call are restored, but nothing that the script keeps in tensors or arrays. To start anew, remove the directory.`,
      );
  }

  /** Begins a call. `args`: what decides its results beside model and options. */
  begin(script: Script, args: unknown, rows: Rows | undefined) {
    const { tf, given, call } = script;
    if (this.hasFailed)
      warnOnce(
        `A training call has failed, so no further checkpoints are saved in ${this.directory}.`,
      );
    this.variables ??= watchVariables(tf);
    if (!this.models.some((each) => each.given === given)) this.models.push({ tf, given });
    const model = this.models.findIndex((each) => each.given === given);
    const due = this.files.entries[this.replayed];
    const identity = { setup: hashOfSetup(script, args, due), model };
    const comparesSamples = call.options.resumeOnOtherSamples !== true;
    const tensors = rows?.fields.map(({ values }) => values) ?? [];
    if (comparesSamples && due?.setup === identity.setup && hasOtherTensors(due, tensors))
      this.refuseSamples();

    let changed: Entry['changed'];
    let isReplaying = false;
    const complete = async (epoch: Entry['epoch'], using: ReadonlySet<number>): Promise<void> => {
      const recorded = this.files.entries[this.replayed];
      const { optimizer, stopTraining } = call.model;
      isReplaying = recorded !== undefined;
      if (recorded === undefined) {
        if (using.size > 0) changed = hashChanges(script, changed);
        const left = {
          learningRate: learningRateOf(optimizer),
          stopsTraining: stopTraining ?? false,
          usingWeights: [...using],
          ...(changed && { changed }),
        };
        this.unsaved.push({ ...identity, ...(epoch && { epoch }), ...left });
        this.lastData = this.dataOfWeights();
        return;
      }
      changed = recorded.changed;
      setLearningRate(optimizer, recorded.learningRate);
      call.model.stopTraining = recorded.stopsTraining;
      await this.pass();
    };

    return {
      /** The positions of the callbacks that used the weights when this call was recorded. */
      usingWeights: this.findUsingWeights(identity.setup),
      /** The results of an epoch if it is recorded. Throws if the script has become another. */
      recordedEpoch: async (number: number): Promise<EpochRecord | undefined> => {
        const entry = await this.next(identity, number);
        if (entry === undefined && isReplaying) checkChanges(script, changed);
        return entry?.epoch;
      },
      /** Throws if a recorded epoch has had other samples. `hash` is called only to compare them. */
      checkSamples: async (
        { samples }: EpochRecord,
        hash: () => string | Promise<string>,
      ): Promise<void> => {
        if (comparesSamples && samples !== undefined && samples !== (await hash()))
          this.refuseSamples();
      },
      /** Throws if a callback would lack what it has kept in a recorded epoch. */
      checkCallbacks: ({ weightKeeper }: EpochRecord): void => {
        if (weightKeeper === undefined || call.options.allowUnchecked === true) return;
        throw new LockstepError(
          'resume-invalid',
          `Callback ${weightKeeper + 1} of the script uses the weights and keeps a copy or a score of them, as of the best epoch, and a restart cannot restore that. Remove ${this.directory} to train anew. To make the script resumable, keep the score and any copy in variables of tf.variable, made before the first call. If the script restores them itself, as from a file, or does not need them, resume with lockstep: { allowUnchecked: true }.`,
        );
      },
      isEndRecorded: async (): Promise<boolean> =>
        (await this.next(identity, undefined)) !== undefined,
      /** Gives the model its newest weights, for the code that follows a recorded call. */
      restoreWeights: async (): Promise<void> => {
        if (!this.withWeights.has(model)) await this.restore(model, false);
        this.withWeights.add(model);
      },
      completeEpoch: async (
        number: number,
        record: EpochRecord,
        using: ReadonlySet<number>,
      ): Promise<void> => {
        await complete({ ...record, number }, using);
        if (performance.now() >= this.saveDueMs) await this.save();
      },
      completeCall: async (using: ReadonlySet<number>): Promise<void> => {
        await complete(undefined, using);
        await this.save();
      },
    };
  }

  /** Writes what is not saved yet, while the script does something else. */
  saveLater(): void {
    // A restarted script would repeat a change that it has made since the last entry.
    const now = this.dataOfWeights();
    if (now.length !== this.lastData.length) return;
    if (now.some((data, index) => data !== this.lastData[index])) return;
    this.saving = this.save().catch((error: Error) =>
      warnOnce(`The last steps were not saved: ${error.message}`),
    );
  }

  /** Ends the saving: after a failed call, the models are not those of the last entry. */
  fail(): void {
    this.hasFailed = true;
  }

  /** Collects `usingWeights` from the stored entries of the call that is due. */
  private findUsingWeights(setup: string): Set<number> {
    const usingWeights = new Set<number>();
    for (let at = this.replayed; this.files.entries[at]?.setup === setup; at += 1) {
      const entry = this.files.entries[at]!;
      for (const position of entry.usingWeights) usingWeights.add(position);
      if (
        entry.epoch === undefined ||
        entry.epoch.number >= (this.files.entries[at + 1]?.epoch?.number ?? Infinity)
      )
        break;
    }
    return usingWeights;
  }

  private refuseSamples(): never {
    if (this.withWeights.size > 0)
      throw new LockstepError(
        'resume-invalid',
        `${this.directory} holds a training on other samples. The script has seen the newest weights in place of earlier ones, so samples that it computes from them, as with a target network, cannot be restored. If it keeps none of them, as in a replay buffer, resume it with lockstep: { resumeOnOtherSamples: true }, which also suits samples that are drawn anew. Otherwise give another lockstep.runDir.`,
      );
    throw new LockstepError(
      'resume-invalid',
      `${this.directory} holds a training on other samples. To train on these, give another lockstep.runDir. If the script draws its samples anew at each start, as by a random split, augmentation, noise, or a shuffle of which an epoch takes only a part, resume it with lockstep: { resumeOnOtherSamples: true }.`,
    );
  }

  private dataOfWeights(): object[] {
    const weights = this.models.flatMap(({ given }) => weightsInOrder(given));
    return [...weights.map(({ val }) => val.dataId), ...(this.variables?.data() ?? [])];
  }

  /** The next stored entry, which must be this epoch of this call, or its end. */
  private async next(
    wanted: Pick<Entry, 'setup' | 'model'>,
    epoch: number | undefined,
  ): Promise<Entry | undefined> {
    const { entries } = this.files;
    const entry = entries[this.replayed];
    if (entry === undefined) return undefined;
    const isSameCall = entry.setup === wanted.setup && entry.model === wanted.model;
    // The script asks for more epochs than the call had when it ended.
    if (isSameCall && entry.epoch === undefined && epoch !== undefined) {
      const following = entries[this.replayed + 1];
      if (
        following === undefined ||
        (following.setup === wanted.setup && following.epoch?.number === epoch)
      ) {
        await this.pass();
        return this.next(wanted, epoch);
      }
    }
    if (!isSameCall || entry.epoch?.number !== epoch)
      throw new LockstepError(
        'resume-invalid',
        `${this.directory} holds the training of a script with another model, other arguments or other calls. Restore the script, or give another lockstep.runDir.`,
      );
    return entry;
  }

  /** Goes past a stored entry. After the last, all models are as they were saved. */
  private async pass(): Promise<void> {
    this.replayed += 1;
    if (this.replayed < this.files.entries.length) return;
    const variables = await this.files.readVariables();
    if (variables !== undefined) this.variables!.restore(variables);
    for (const position of this.models.keys()) await this.restore(position, true);
  }

  private async restore(position: number, withOptimizer: boolean): Promise<void> {
    const { tf, given } = this.models[position]!;
    const saved = isDisposed(given) ? undefined : await this.files.readModel(position);
    if (
      saved !== undefined &&
      !restoreModel(tf, given, saved.bytes, withOptimizer ? saved : undefined)
    )
      throw new LockstepError(
        'resume-invalid',
        `${this.directory} holds a model with other weights or another optimizer. Restore the script, or give another lockstep.runDir.`,
      );
  }

  private async save(): Promise<void> {
    if (this.unsaved.length === 0 || this.hasFailed) return;
    const startMs = performance.now();
    const entries = this.unsaved.splice(0);
    const models = this.models.map(({ tf, given }) =>
      isDisposed(given) ? undefined : saveModel(tf, given),
    );
    await this.files.save(entries, models, this.variables?.save());
    this.saveDueMs = performance.now() + trainingPerSaving * (performance.now() - startMs);
  }
}
