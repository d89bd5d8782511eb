/** Decides how long a run is, and how often it is evaluated. Pure. */
import {
  canScoreQuality,
  dataInputsOf,
  fewestQualityImages,
  groupByBatch,
  LockstepError,
  mostStepsWithin,
  networksSpanningRun,
  orderedMetric,
  type Recipe,
  updatedNetworks,
  validationName,
} from '@lockstep/shared';
import { type Options, defaultPreviews } from '../../options/option-table.ts';
import { countSamples } from '../../training/core/cursor.ts';
import type { PlannedPhase } from '../../training/core/plan.ts';
import type { OpenData } from '../../training/data/open-data.ts';
import { asksForQuality, type EvaluationFlags } from '../evaluations.ts';
import { derived, listed, type Provenance } from '../plan-values.ts';
import type { ConfiguredModel, ExplainedSchedule, PlanContext, TrainingData } from '../plan.ts';

type Flags = EvaluationFlags &
  Pick<Options, 'steps' | 'epochs' | 'scheduleSteps' | 'plannedSteps' | 'patience'>;

/** The images of `quality` for a recipe that names no number: it may be slow to generate. */
const defaultQualityImages = 512;
/**
 * By default, `quality` is evaluated after at least this much training, so that it takes a few
 * percent of the time. A run with less than ten times as many samples is not evaluated by default.
 */
const betweenScores = { steps: 100, samples: 24_000 };
/** The most steps between two evaluations of `quality` by default, if these have enough samples. */
const mostStepsBetweenScores = 1000;

export function planSchedule(
  flags: Flags,
  { recipe }: ConfiguredModel,
  { dataset, batch, spec, change, hasTestSplit }: TrainingData,
  { stored }: Pick<PlanContext, 'stored'>,
): ExplainedSchedule {
  const phases = planPhases(recipe);
  const length = planLength(flags, recipe, phases, batch, dataset.expectedCount ?? dataset.count);
  const { totalSteps } = length;
  // A change of length moves no evaluation, so that --config repeats them all.
  const { plannedSteps = totalSteps } = flags;
  const stepSamples = meanStepSamples(phases, batch.batchSize, plannedSteps);
  // Nor does a change of the samples: a learning rate may follow the evaluations.
  const firstCount = (stored?.data?.changes?.[0] ?? change)?.before.samples ?? dataset.count;
  const epochSteps = Math.max(1, Math.round(firstCount / stepSamples));
  const fewestSteps = Math.max(betweenScores.steps, Math.ceil(betweenScores.samples / stepSamples));
  // A recipe's other evaluations come with the scores, and may cost far more than these.
  const isLongEnough =
    recipe.evaluations === undefined
      ? plannedSteps * stepSamples >= 10 * betweenScores.samples
      : plannedSteps >= 10 * fewestSteps;
  // A resumed run has the number of images in its config.json, or began without these scores.
  const suitsScores = stored === undefined && isLongEnough;
  const share = spec?.validation;
  const stopping = share === undefined ? undefined : recipe.earlyStopping!;
  const validation = stopping && {
    share: share!,
    metric: orderedMetric('earlyStopping', `${validationName}/${stopping.metric}`),
    // Whoever asks for evaluations without a test split gets those of the validation split.
    hasOthers:
      (hasTestSplit === true && spec?.hasLearnedTest !== true) ||
      recipe.evaluations!.every(({ split }) => split === 'train'),
  };
  const withholdsScores =
    validation === undefined &&
    spec?.hasLearnedTest === true &&
    (recipe.evaluations ?? []).some(({ split }) => split !== 'train');
  const qualityImages = withholdsScores
    ? 0
    : countQualityImages(flags, recipe, dataset.count, suitsScores);
  const standardInterval =
    qualityImages > 0
      ? Math.max(fewestSteps, Math.min(mostStepsBetweenScores, Math.ceil(plannedSteps / 10)))
      : defaultInterval(dataset, epochSteps, plannedSteps);
  // A single evaluation at the end would leave a validation split nothing to choose from.
  const asked = stopping ? flags.evaluateEvery || stopping.everySteps : flags.evaluateEvery;
  const interval = withholdsScores ? undefined : (asked ?? standardInterval);
  const evaluateEvery = interval === 'epoch' ? epochSteps : (interval ?? 0);
  // A run that was given another length than the recipe's trains to its end.
  const patience =
    stopping && totalSteps === stepsFor(phases, batch.batchSize, recipe.epochs * dataset.count)
      ? Math.ceil(stopping.patienceSteps / evaluateEvery)
      : undefined;
  const spansRun = networksSpanningRun(recipe.optimizers).length > 0;
  const schedule = {
    phases,
    totalSteps,
    defaultSteps: length.defaultSteps,
    evaluates: interval !== undefined && (recipe.evaluations !== undefined || qualityImages > 0),
    withholdsScores,
    qualityImages,
    evaluateEvery,
    validation,
    bestMetric: flags.keepBest ?? validation?.metric,
    patience: flags.patience ?? patience,
    scheduleSteps: spansRun ? (flags.scheduleSteps ?? totalSteps) : undefined,
  };
  const scores = qualityImages > 0 ? 'fid and coverage are computed' : 'fid and coverage are off';
  const origins = {
    ...length.origins,
    qualityImages: derived(
      flags.evaluateEvery === undefined ? ['steps', 'batchSize'] : ['evaluateEvery'],
      scores,
    ),
    evaluateEvery: recipe.earlyStopping
      ? derived(['data', 'validation'])
      : !schedule.evaluates && recipe.qualityImages === undefined
        ? { origin: 'default' as const }
        : derived(['steps', 'batchSize', ...(canScoreQuality(recipe) ? ['qualityImages'] : [])]),
  };
  return { schedule, epochs: length.epochs, origins };
}

/**
 * Another batch size keeps a run's epochs, as in PyTorch. But a recipe with more epochs for its
 * larger batch on GPUs needs a number of updates, so there it keeps the steps.
 */
function planLength(
  flags: Flags,
  recipe: Recipe,
  phases: readonly PlannedPhase[],
  { batchSize, defaultBatchSize, onGpu }: TrainingData['batch'],
  samples: number,
) {
  const defaultEpochs = onGpu?.epochs ?? recipe.epochs;
  const defaultSteps = stepsFor(phases, defaultBatchSize, defaultEpochs * samples);
  const perStep = (steps: number): number =>
    Number(meanStepSamples(phases, batchSize, steps).toFixed(2));
  const origin: Provenance['origin'] = onGpu?.epochs === undefined ? 'recipe' : 'recipe on GPUs';
  const keepsSteps =
    onGpu?.epochs !== undefined &&
    flags.epochs === undefined &&
    batchSize !== defaultBatchSize &&
    defaultSteps > 0;
  const steps = flags.steps ?? (keepsSteps ? defaultSteps : undefined);
  if (steps !== undefined)
    return {
      totalSteps: steps,
      defaultSteps,
      epochs: rounded(countSamples(phases, batchSize, steps) / samples),
      origins: {
        steps: { origin, reason: `as many as with its own batch of ${defaultBatchSize}` },
        epochs: derived(
          ['steps', 'batchSize'],
          `${steps} steps x ${perStep(steps)} / ${samples} samples${describeBatches(phases)}`,
        ),
      },
    };
  const epochs = flags.epochs ?? rounded(defaultEpochs);
  const totalSteps = stepsFor(phases, batchSize, (flags.epochs ?? defaultEpochs) * samples);
  if (totalSteps === 0) {
    const length =
      flags.epochs === undefined
        ? `The data has ${samples} samples, and ${defaultEpochs} epochs of them are`
        : `--epochs ${epochs} is`;
    throw new LockstepError(
      'usage',
      `${length} less than one step of ${countSamples(phases, batchSize, 1)} images. Lower --batch-size, or give more --epochs or --steps.`,
    );
  }
  return {
    totalSteps,
    defaultSteps,
    epochs,
    origins: {
      steps: derived(
        ['epochs', 'batchSize'],
        `${epochs} epochs x ${samples} samples / ${perStep(totalSteps)} per step${describeBatches(phases)}`,
      ),
      epochs: { origin },
    },
  };
}

/** The number of steps that read at most so many samples. */
function stepsFor(phases: readonly PlannedPhase[], batchSize: number, samples: number): number {
  return mostStepsWithin((steps) => countSamples(phases, batchSize, steps), samples);
}

/** The mean samples of a step. A run that ends before any phase reads data counts one batch. */
function meanStepSamples(
  phases: readonly PlannedPhase[],
  batchSize: number,
  steps: number,
): number {
  return countSamples(phases, batchSize, steps) / steps || batchSize;
}

/** Says why a step reads more than one batch, as the end of a phrase. */
function describeBatches(phases: readonly PlannedPhase[]): string {
  const takers = groupByBatch(phases).map((group) => group[0]!);
  const reasons = takers
    .filter(({ repeat }) => repeat > 1)
    .map(({ name, repeat }) => `the phase '${name}' takes ${repeat} batches`);
  if (takers.length > 1)
    reasons.push(
      `the phases ${listed(takers.map(({ name }) => `'${name}'`))} take separate batches (no sameBatch)`,
    );
  return reasons.length === 0 ? '' : `, since ${listed(reasons)}`;
}

const rounded = (epochs: number): number =>
  epochs < 100 ? Number(epochs.toPrecision(3)) : Math.round(epochs);

/**
 * Returns the number of images in the evaluation `quality`, or 0 for a run without it. `suits`:
 * whether it is new, and long enough to have it by default.
 */
function countQualityImages(flags: Flags, recipe: Recipe, samples: number, suits: boolean): number {
  const { qualityImages = recipe.qualityImages ?? defaultQualityImages, epsilon } = flags;
  const isAsked = asksForQuality(recipe, flags);
  const isDefault =
    suits && recipe.qualityImages !== undefined && epsilon === undefined && canScoreQuality(recipe);
  const count = Math.min(qualityImages, samples);
  if (count >= fewestQualityImages) return isAsked || isDefault ? count : 0;
  if (!isAsked) return 0;
  throw new LockstepError(
    'usage',
    `The scores fid and coverage need ${fewestQualityImages} images, and ${count === samples ? 'the data has' : '--quality-images is'} ${count}. Use more images, or leave out the flags for evaluations.`,
  );
}

/**
 * Returns the steps between evaluations without `--evaluate-every`. Fine-tuning is validated by
 * default, since it overfits quickly. A model of media or of image pairs is validated up to ten times, which shows
 * its best step, and others never.
 */
function defaultInterval(
  { chats, hasTestSplit }: OpenData,
  epochSteps: number,
  totalSteps: number,
): number | undefined {
  if (chats?.hasTestSplit === true) return Math.min(epochSteps, defaultPreviews.gridEverySteps);
  return hasTestSplit === true ? Math.max(100, Math.ceil(totalSteps / 10)) : undefined;
}

export function planPhases(recipe: Recipe): PlannedPhase[] {
  return recipe.phases.map((phase) => {
    const { every, from, sameBatch } = phase;
    const readsData = dataInputsOf(recipe, phase).length > 0;
    return {
      name: phase.name,
      updates: updatedNetworks(phase),
      repeat: phase.repeat ?? 1,
      readsData,
      ...(every !== undefined && { every }),
      ...(from !== undefined && { from }),
      ...(sameBatch !== undefined && { sameBatch }),
    };
  });
}
