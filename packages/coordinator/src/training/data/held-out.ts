/**
 * The splits that a recipe's evaluations go through, in the order of `chooseScoredSamples`: in memory,
 * or read by a thread for each evaluation. `quality` reads a random part of the training split.
 */
import {
  type DataInput,
  dataInputsOf,
  type EvaluationSpec,
  type ShardOutcome,
  qualityInputs,
  type QualityScores,
  sampleBlocks,
  sampleBytes,
} from '@lockstep/shared';
import {
  batchBytes,
  checkFields,
  checkValues,
  chooseScoredSamples,
  counted,
  createIdStream,
  createSampleReader,
  type Dataset,
  findCopies,
  loadDataset,
  planData,
  type Scoring,
  withScoredSamples,
} from '@lockstep/data/core';
import { loadQualityScores } from '@lockstep/outputs/core';
import type { EvaluationBatch } from '../core/cursor.ts';
import type { Batch, Batches } from './batches.ts';
import { type ReadOptions, readInThread } from './open-data.ts';
import { batchIn } from './read-ahead.ts';

/** The outputs of a model for the samples [start, start + count). */
export interface ShardOutputs {
  readonly start: number;
  readonly count: number;
  readonly forms: NonNullable<ShardOutcome['outputs']>;
  /** Output by output. They are valid only during the call. */
  readonly values: Float32Array;
}

export interface HeldOut extends Batches<EvaluationBatch, Batch> {
  /** Gets each shard's result, for a recipe that infers `outputs`. */
  readonly takeOutputs?: (shard: ShardOutputs) => void;
  /** Number of samples in the split of each evaluation. */
  readonly counts: readonly number[];
  /** So many of them come first, and the others have a class that the model lacks. Default: all. */
  readonly knownCounts?: readonly number[];
  /** Computes the scores of `quality` from the features of its images, if the run has it. */
  readonly scoreQuality?: (real: Float32Array, generated: Float32Array) => QualityScores;
  close(): Promise<void>;
}

/** An evaluation of the recipe, or with `readsValidation` its copy for the validation split. */
export type PlannedEvaluation = EvaluationSpec & { readonly readsValidation?: true };

/** Orders the training images for `quality`: the same in every run, so that scores compare. */
const qualitySeed = 0;

type Readable = Pick<Dataset, 'count' | 'fields' | 'read'>;

type Source = Omit<HeldOut, 'counts' | 'bytes'> & {
  readonly count: number;
  readonly knownCount?: number;
};

/**
 * Opens and checks the data that evaluations read. Throws `data-invalid`: nothing stays open then.
 * With `qualityImages` above 0, `quality` follows the other evaluations.
 */
export async function openHeldOut(
  evaluations: readonly PlannedEvaluation[],
  reading: ReadOptions & Scoring,
  qualityImages = 0,
): Promise<HeldOut> {
  const inputs = evaluations.map((evaluation) => dataInputsOf(reading.recipe, evaluation));
  const sources: Source[] = [];
  const close = async (): Promise<void> =>
    void (await Promise.all(sources.map((source) => source.close())));
  try {
    for (const [index, { split = 'test', readsValidation }] of evaluations.entries()) {
      const request = { ...reading.request, split, readsValidation };
      sources.push(await openSource(inputs[index]!, { ...reading, request }));
    }
    if (qualityImages > 0) {
      inputs.push(dataInputsOf(reading.recipe, qualityInputs(reading.recipe)));
      const source = await openSource(inputs.at(-1)!, { ...reading, seed: qualitySeed }, true);
      sources.push({ ...source, count: qualityImages });
    }
  } catch (error) {
    await close();
    throw error;
  }
  const bytes = batchBytes(inputs, reading.batchSize);
  const scoring = qualityImages > 0 && { scoreQuality: await createScoreQuality() };
  return {
    counts: sources.map(({ count }) => count),
    knownCounts: sources.map(({ count, knownCount = count }) => knownCount),
    until: (batch) => sources[batch.evaluation]!.until(batch),
    at: (batch) => sources[batch.evaluation]!.at(batch),
    bytes,
    ...scoring,
    close,
  };
}

async function createScoreQuality(): Promise<NonNullable<HeldOut['scoreQuality']>> {
  const { createQualityScores } = await loadQualityScores();
  // The real images, and so their features, are the same in every evaluation.
  let scoresOf: ReturnType<typeof createQualityScores> | undefined;
  return (real, generated) => (scoresOf ??= createQualityScores(real))(generated);
}

/**
 * Opens a split whose samples an evaluation reads. `isShuffled`: whether samples come in the random
 * order that the seed gives to a first epoch.
 */
async function openSource(
  inputs: readonly DataInput[],
  reading: ReadOptions & Scoring,
  isShuffled = false,
): Promise<Source> {
  // Both splits are opened with one listing of the files.
  const plan = await planData(reading.request);
  const split = await loadDataset(plan);
  try {
    for (const note of split.notes ?? []) reading.log.info(note);
    checkFields(reading.recipe, split, inputs);
    const leftOut = reading.leftOut ?? (await findOwnCopies(split, { ...reading, request: plan }));
    const scored = isShuffled
      ? undefined
      : chooseScoredSamples(split, inputs, { ...reading, leftOut });
    const dataset = scored === undefined ? split : withScoredSamples(split, scored.ids);
    const known = scored && { knownCount: scored.knownCount };
    if (!dataset.isResident) {
      const request = { ...reading.request, scoredIds: scored?.ids };
      return {
        ...(await openInThread(dataset, inputs, { ...reading, request }, isShuffled)),
        ...known,
      };
    }
    checkValues(reading.recipe.name, inputs, dataset, (flaw) => reading.log.warn(flaw));
    const order = isShuffled ? createIdStream(reading.seed, dataset.count).idsAt : undefined;
    return { ...residentSource(dataset, inputs, order), ...known, close: async () => {} };
  } finally {
    split.close();
  }
}

/** Finds the files of a test split that the training split has too, unless no others would remain. */
async function findOwnCopies(
  split: Dataset,
  { request, log }: ReadOptions,
): Promise<Set<number> | undefined> {
  // What a private run scores may not depend on its training samples.
  if (request.split !== 'test' || split.fileOf === undefined || request.isPrivate) return undefined;
  const learned = await loadDataset({ ...request, split: 'train' });
  learned.close();
  const copies = findCopies(split, learned);
  const [first] = copies;
  if (first === undefined) return undefined;
  const isAll = copies.size === split.count;
  log.warn(
    isAll
      ? 'The test split has only copies of training files, so its scores are those of training.'
      : `The scores leave out ${counted(copies.size, 'file')} of the test split that the training split has too, such as ${split.fileOf(first).name}.`,
  );
  return isAll ? undefined : copies;
}

const storedOrder = (position: number, count: number): Uint32Array =>
  Uint32Array.from({ length: count }, (_, index) => position + index);

function residentSource(
  dataset: Readable,
  inputs: readonly DataInput[],
  idsAt = storedOrder,
): Omit<Source, 'close'> {
  const reader = createSampleReader(inputs, dataset);
  return {
    count: dataset.count,
    until: () => undefined,
    at: ({ start }) => ({
      gather: (ranges, memory) =>
        reader.read(
          ranges.map((rows) => idsAt(start + rows.start, rows.end - rows.start)),
          memory,
        ),
    }),
  };
}

async function openInThread(
  dataset: Dataset,
  inputs: readonly DataInput[],
  reading: ReadOptions,
  isShuffled: boolean,
): Promise<Source> {
  const { thread, memories } = await readInThread(reading, [inputs], 1, (sentence, kind) =>
    reading.log[kind === undefined ? 'info' : 'warn'](sentence),
  );
  /** The batch in memory, if any. */
  let held: EvaluationBatch | undefined;
  const isHeld = ({ start, count }: EvaluationBatch): boolean =>
    held?.start === start && held.count === count;
  return {
    count: dataset.count,
    until(batch) {
      if (isHeld(batch)) return undefined;
      held = undefined;
      return thread
        .ask({
          do: 'read',
          phase: 0,
          position: batch.start,
          slot: 0,
          ...(!isShuffled && { rows: batch.count }),
        })
        .then(() => void (held = batch));
    },
    at(batch) {
      if (!isHeld(batch)) throw new Error(`The held-out batch at ${batch.start} has not been read`);
      // Shuffled samples are read in whole batches, as for training.
      const rows = isShuffled ? reading.batchSize : batch.count;
      const bytes = sampleBytes(sampleBlocks(inputs, rows));
      return batchIn(memories[0]!.subarray(0, bytes), inputs, rows);
    },
    close: thread.close,
  };
}
