/** Opens the training split, and chooses the batch, which may grow with the number of samples. */
import { sentenceOf, UnfitDataError } from '@lockstep/data/core';
import { copyAdvice } from '@lockstep/models/core';
import {
  largestBatch,
  LockstepError,
  type Logger,
  loggerFrom,
  printed,
  mostShards,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { checkBatch } from '../../options/resolve-options.ts';
import { ResumeRefusal } from '../../options/resume-refusal.ts';
import { openHeldOut } from '../../training/data/held-out.ts';
import { openData } from '../../training/data/open-data.ts';
import {
  type Batch,
  type BatchFlags,
  checkBatchMemory,
  chooseBatch,
  presumedSplit,
} from '../batch.ts';
import { checkClasses, refuseChangedReading } from '../changed-reading.ts';
import type { ConfiguredModel, LocatedData, PlanContext, TrainingData } from '../plan.ts';

type Flags = BatchFlags & Pick<Options, 'data' | 'seed' | 'verifyData' | 'epsilon'>;

export async function openTrainingData(
  flags: Flags,
  { recipe, file, code, description, fittingRows }: ConfiguredModel,
  located: LocatedData,
  { devices, stored, split = presumedSplit(code, flags), open = openData, log }: PlanContext,
): Promise<TrainingData> {
  const checkedBatch = (options: BatchFlags, samples?: number): Batch => {
    const chosen = chooseBatch(options, recipe, devices, samples, fittingRows, split);
    checkBatch(chosen.batchSize, chosen.shardCount);
    checkBatchMemory(recipe, chosen.batchSize, description.resolvedFlags);
    return chosen;
  };
  // The batches of a private run vary in size.
  const mostSamples = ({ batchSize }: Batch): number =>
    flags.epsilon === undefined ? batchSize : largestBatch(batchSize);
  const rethrow = (error: unknown): never => {
    if (located.change !== undefined && error instanceof UnfitDataError)
      throw refuseChangedReading(error.message, error);
    const isForBuiltIn = file === undefined && error instanceof UnfitDataError;
    throw isForBuiltIn ? withAdvice(error, recipe.name, stored && flags.data) : error;
  };
  const { request } = located;
  const reading = {
    request,
    recipe,
    seed: flags.seed,
    recompute: flags.verifyData,
    log: withoutRepeats(log),
  };
  // A batch that is wrong for any data is refused before the data is read, which may take long.
  // The default batch may yet grow with the data, and then have room for more shards.
  const mayGrow = flags.batchSize === undefined && recipe.onGpu?.mostShards !== undefined;
  let batch = checkedBatch(mayGrow ? { ...flags, shards: undefined } : flags);
  const batchSizeFor = (samples: number): number =>
    mostSamples((batch = checkedBatch(flags, samples)));
  const dataset = await open({ ...reading, batchSizeFor }).catch(rethrow);
  try {
    if (stored === undefined)
      for (const { topic, refusal } of dataset.decisions ?? [])
        if (refusal !== undefined && (topic !== 'pairs' || request.pairs?.matching === 'paired'))
          throw new LockstepError('data-invalid', refusal);
    if (located.change !== undefined) checkClasses(recipe, dataset, stored!.data!);
  } catch (error) {
    await dataset.close();
    throw error;
  }
  for (const decision of description.decisions)
    if (decision.isObvious !== true)
      log[decision.isWarning === true ? 'warn' : 'info'](sentenceOf(decision));
  return {
    ...located,
    dataset,
    batch,
    batchFor(options) {
      const tried = checkedBatch(options, dataset.count);
      // Advice must not go beyond what the model allows, unless the user has done so.
      const most = mostShards(split, { ...tried, isShuffled: true });
      if (tried.shardCount <= most || (flags.shards ?? 0) > most) return tried;
      throw new LockstepError('usage', `The model allows fewer than ${tried.shardCount} shards.`);
    },
    openHeldOut: (evaluations, qualityImages) =>
      openHeldOut(evaluations, { ...reading, batchSize: mostSamples(batch) }, qualityImages).catch(
        rethrow,
      ),
  };
}

/**
 * Says what to do about data that a built-in recipe cannot read. `resumed`: the data's path in a
 * resumed run, whose recipe was made for the data that was there when it began.
 */
function withAdvice(
  error: UnfitDataError,
  recipe: string,
  resumed: string | undefined,
): LockstepError {
  if (resumed === undefined)
    return new LockstepError(error.code, `${error.message} ${copyAdvice(recipe)}`, {
      cause: error,
    });
  return new ResumeRefusal(
    `The run began with other data than ${resumed}. Restore it, give its location with --data`,
    'weights',
    { cause: error },
  );
}

/**
 * Drops repeated sentences: evaluations may read the training data as well, and report the same.
 */
function withoutRepeats(log: Logger): Logger {
  const logged = new Set<string>();
  return loggerFrom((level) => (sentence, fields) => {
    if (!logged.has(printed(sentence))) log[level](sentence, fields);
    logged.add(printed(sentence));
  });
}
