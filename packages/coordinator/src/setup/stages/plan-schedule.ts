/** Decides how long a run is, and how often it is evaluated. Pure. */
import {
  dataInputsOf,
  LockstepError,
  type Recipe,
  spansRun,
  updatedNetworks,
} from '@lockstep/shared';
import { type Options, usualGrids } from '../../options/option-table.ts';
import { imagesPerStep } from '../../training/core/cursor.ts';
import type { PlannedPhase } from '../../training/core/plan.ts';
import type { OpenData } from '../../training/data/open-data.ts';
import type { ConfiguredModel, Schedule, TrainingData } from '../plan.ts';

type Flags = Pick<Options, 'steps' | 'epochs' | 'evaluateEvery' | 'scheduleSteps'>;

export function planSchedule(
  flags: Flags,
  { recipe }: ConfiguredModel,
  { dataset, batch }: TrainingData,
): Schedule {
  const phases = planPhases(recipe);
  const stepSamples = imagesPerStep(phases, batch.batchSize);
  const defaultEpochs = batch.onGpu?.epochs ?? recipe.epochs;
  const totalSteps = flags.steps ?? countSteps(flags.epochs, defaultEpochs, dataset, stepSamples);
  const epochSteps = Math.max(1, Math.round(dataset.count / stepSamples));
  const interval = flags.evaluateEvery ?? defaultInterval(dataset, epochSteps, totalSteps);
  return {
    phases,
    totalSteps,
    evaluates: interval !== undefined && recipe.evaluations !== undefined,
    evaluateEvery: interval === 'epoch' ? epochSteps : (interval ?? 0),
    scheduleSteps: spansRun(recipe) ? (flags.scheduleSteps ?? totalSteps) : undefined,
  };
}

/**
 * Returns the steps between evaluations without `--evaluate-every`. Fine-tuning is validated by
 * default, since it overfits quickly. A model of media is validated up to ten times, which shows
 * its best step, and others never.
 */
function defaultInterval(
  { chats, hasTestSplit }: OpenData,
  epochSteps: number,
  totalSteps: number,
): number | undefined {
  if (chats?.hasTestSplit === true) return Math.min(epochSteps, usualGrids.gridEverySteps);
  return hasTestSplit === true ? Math.max(100, Math.ceil(totalSteps / 10)) : undefined;
}

function planPhases(recipe: Recipe): PlannedPhase[] {
  return recipe.phases.map((phase) => {
    const readsData = dataInputsOf(recipe, phase).length > 0;
    return {
      name: phase.name,
      updates: updatedNetworks(phase),
      repeat: phase.repeat ?? 1,
      readsData,
    };
  });
}

function countSteps(
  epochs: number | undefined,
  defaultEpochs: number,
  dataset: OpenData,
  stepSamples: number,
): number {
  const count = dataset.expectedCount ?? dataset.count;
  const steps = Math.floor(((epochs ?? defaultEpochs) * count) / stepSamples);
  if (steps > 0) return steps;
  const length =
    epochs === undefined
      ? `The data has ${count} samples, and ${defaultEpochs} epochs of them are`
      : `--epochs ${epochs} is`;
  const advice = 'Lower --batch-size, or give more --epochs or --steps.';
  throw new LockstepError(
    'usage',
    `${length} less than one step of ${stepSamples} images. ${advice}`,
  );
}
