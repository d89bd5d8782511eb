/**
 * Plans a run in stages. Each stage is a file in `stages/` that takes its own flags and the results
 * of earlier stages. None imports another, or changes an earlier result.
 */
import { createListings, type Listings } from '@lockstep/data/core';
import { elementCount, LockstepError } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { hasLargeBase } from '../machine/backend-order.ts';
import { dataToStore } from './data-decisions.ts';
import { checkEvaluationFlags, lacksInterval } from './evaluations.ts';
import { findBases } from './initial-weights/bases.ts';
import { shardShape } from './memory.ts';
import type {
  ConfiguredModel,
  LocatedData,
  PlanContext,
  PreparedRun,
  RunPlan,
  TrainingData,
} from './plan.ts';
import { checkHeldOut } from './stages/check-held-out.ts';
import { configureModel } from './stages/configure-model.ts';
import { describeData } from './stages/describe-data.ts';
import { explainPlan } from './stages/explain-plan.ts';
import { locateData } from './stages/locate-data.ts';
import { openPlan } from './stages/open-plan.ts';
import { openTrainingData } from './stages/open-training-data.ts';
import { planNumerics } from './stages/plan-numerics.ts';
import { planPrivacy } from './stages/plan-privacy.ts';
import { planSchedule } from './stages/plan-schedule.ts';
import { readModel } from './stages/read-model.ts';
import { readPretrained } from './stages/read-pretrained.ts';
import { selectRecipe } from './stages/select-recipe.ts';
import { createTrainingSplit, type TrainingSplit } from './training-split.ts';

/** Plans a run, and opens its data. If it throws, nothing stays open. */
export async function planRun(flags: Options, context: PlanContext): Promise<PreparedRun> {
  const { model, located } = await planModel(flags, context);
  const { recipe, file: recipeFile } = model;
  checkEvaluationFlags(recipe, flags, context.stored === undefined);
  const opened = await openTrainingData(flags, model, located, context);
  try {
    const data = await checkHeldOut(flags, model, opened, context);
    const plan = assemblePlan(flags, model, data, context);
    const privacy = await planPrivacy(flags, model, data, plan, context);
    // The bases come last, since they may take long to download.
    const sources = { recipe, recipeFile, source: context.source };
    const bases = context.isDryRun ? undefined : await findBases(sources, model.bases, context.log);
    const run = { ...plan.run, ...(bases && { bases }), ...(privacy && { privacy }) };
    return {
      ...(await openPlan(flags, { ...plan, run }, recipe, data, context)),
      code: model.code,
      definition: model.definition,
      planWith(options, isResumed) {
        checkEvaluationFlags(recipe, options, !isResumed);
        const stored = isResumed ? context.stored : undefined;
        const batch = data.batchFor(options);
        const tried = assemblePlan(options, model, { ...data, batch }, { ...context, stored });
        if (lacksInterval(options, tried, isResumed))
          throw new LockstepError('usage', '--keep-best requires --evaluate-every.');
        return tried;
      },
    };
  } catch (error) {
    await opened.dataset.close();
    throw error;
  }
}

/** The first half of `planRun`: makes the recipe, and finds the files of its data. */
export async function planModel(
  flags: Options,
  context: PlanContext,
): Promise<{ readonly model: ConfiguredModel; readonly located: LocatedData }> {
  const listings = createListings(context.log.info);
  const model = await (context.stored === undefined
    ? planNewModel(flags, listings, context)
    : readModel(flags, context.stored));
  return { model, located: await locateData(flags, model, listings, context) };
}

async function planNewModel(
  flags: Options,
  listings: Listings,
  context: PlanContext,
): Promise<ConfiguredModel> {
  const pretrained = await readPretrained(context);
  // The first stage that needs the training split opens it.
  const split = createTrainingSplit(listings, context.devices, context.log);
  try {
    const selected = await selectRecipe(flags, pretrained, split, context);
    const description = await describeData(flags, pretrained, selected, split, context);
    return await configureModel(flags, pretrained, selected, description, context);
  } catch (error) {
    throw blameUnusableColumn(error, flags, split);
  } finally {
    split.close();
  }
}

/** Replaces an error with its likely cause, if `--set` names a column that could not be read. */
function blameUnusableColumn(error: unknown, { set = [] }: Options, split: TrainingSplit): unknown {
  const column = split.unusable().find(({ name }) => set.some((each) => each.endsWith(`=${name}`)));
  return column === undefined
    ? error
    : new LockstepError('data-invalid', column.reason, { cause: error });
}

/** Runs the stages that read nothing. */
function assemblePlan(
  flags: Options,
  model: ConfiguredModel,
  data: TrainingData,
  context: PlanContext,
): RunPlan {
  const { file, given, needs, description } = model;
  const { request, dataset, batch } = data;
  const explained = planSchedule(flags, model, data, context);
  const { schedule } = explained;
  const numerics = planNumerics(flags, model, data, schedule, context);
  const { run, precision, dependsOnDevices } = numerics;
  const decisions = [...(dataset.decisions ?? []), ...description.decisions];
  const sampleLength = dataset.fields.reduce((sum, { shape }) => sum + elementCount(shape), 0);
  const isUsersModel = file !== undefined || (flags.set ?? []).length > 0;
  return {
    ...schedule,
    run,
    lostRounds: context.stored?.privacyKey?.lostRounds,
    hasNoEpsilon: context.stored?.hasNoEpsilon,
    recipeFile: file,
    resolvedFlags: { ...description.resolvedFlags, precision, learningRate: batch.learningRate },
    request,
    dataDecisions: dataToStore(context.stored?.data, data, decisions),
    workerBytes: given && needs.memory?.bytes(given, shardShape(given, batch.shardRows)),
    shardLength: isUsersModel ? undefined : batch.shardRows * sampleLength,
    hasLargeBase: Boolean(given && needs.memory && hasLargeBase(needs.memory, given)),
    dependsOnDevices,
    gpuBatchSize:
      batch.onGpu === undefined ? model.recipe.onGpu?.batchSize : batch.defaultBatchSize,
    values: explainPlan(flags, model, data, { ...explained, ...numerics }, context),
  };
}
