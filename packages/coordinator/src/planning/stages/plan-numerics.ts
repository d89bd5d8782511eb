/** Collects the settings that decide a run's numbers, and chooses the precision. Pure. */
import {
  type DeviceKind,
  type Needs,
  pickSettings,
  type Precision,
  type settingOptions,
  settlePrecision,
} from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { countShards } from '../batch.ts';
import { findPlateauNetwork } from '../evaluations.ts';
import { namesSet } from '../../options/settings.ts';
import type {
  ConfiguredModel,
  NumericsPlan,
  PlanContext,
  Schedule,
  TrainingData,
} from '../plan.ts';

type Flags = Pick<
  Options,
  keyof typeof settingOptions | 'epsilon' | 'batchSize' | 'shards' | 'pictureSize'
>;
/** The further options whose defaults may be others on GPUs. */
type GpuFlags = Flags & Pick<Options, 'set' | 'steps' | 'epochs' | 'learningRate'>;

export function planNumerics(
  flags: GpuFlags,
  model: ConfiguredModel,
  { batch }: TrainingData,
  schedule: Schedule,
  { devices, local, source }: PlanContext,
): NumericsPlan {
  const onCuda = choosePrecisionOnCuda(flags, model.needs, devices);
  const open = collectRunSettings(flags, model, batch, schedule, onCuda);
  const run = local === undefined ? open : settlePrecision(open, local.gpuBackend ?? local.backend);
  return {
    run,
    precision: flags.precision ?? run.precision!,
    dependsOnDevices: dependsOnDevices(flags, model, source === undefined),
  };
}

/** Returns the settings that workers get. A pool has no schedule. */
export function collectRunSettings(
  flags: Flags,
  { recipe, hash, given }: Pick<ConfiguredModel, 'recipe' | 'hash' | 'given'>,
  { batchSize, shardCount }: Pick<NumericsPlan['run'], 'batchSize' | 'shardCount'>,
  { scheduleSteps, evaluateEvery = 0 }: Partial<Schedule> = {},
  precisionOnCuda: Precision = 'tf32',
): NumericsPlan['run'] {
  // TF32 would round the norms by which a private run clips its gradients.
  const precision = flags.epsilon === undefined ? flags.precision : 'float32';
  const followsEvaluations = findPlateauNetwork(recipe) !== undefined && evaluateEvery !== 0;
  return {
    recipe: { name: recipe.name, hash, ...(given && { given }) },
    ...pickSettings({
      ...flags,
      batchSize,
      shardCount,
      precision: precision ?? 'float32',
      scheduleSteps,
      evaluateEvery: followsEvaluations ? evaluateEvery : undefined,
    }),
    ...(precision === undefined && { precisionOnCuda }),
  };
}

function choosePrecisionOnCuda(
  { precision, execution, epsilon }: Flags,
  { halfPrecision }: Needs,
  devices: DeviceKind,
): Precision {
  const takesHalf =
    halfPrecision === true && devices === 'gpu' && execution !== 'eager' && epsilon === undefined;
  return precision ?? (takesHalf ? 'half' : 'tf32');
}

/** Whether the plan differs on GPUs and CPUs. `isFromScratch`: no `--init-from` fixes its settings. */
function dependsOnDevices(
  flags: GpuFlags,
  { recipe, needs, description }: ConfiguredModel,
  isFromScratch: boolean,
): boolean {
  const { batchSize = recipe.batchSize, shards } = flags;
  const given = {
    batchSize: flags.batchSize,
    epochs: flags.steps ?? flags.epochs,
    learningRate: flags.learningRate,
  };
  const gpuSettings = isFromScratch ? Object.keys(needs.settingsOnGpu ?? {}) : [];
  return (
    (shards === undefined &&
      countShards(batchSize, recipe, 'gpu') !== countShards(batchSize, recipe, 'cpu')) ||
    Object.entries(given).some(
      ([name, value]) => value === undefined && name in (recipe.onGpu ?? {}),
    ) ||
    gpuSettings.some((name) => !namesSet(flags).includes(name)) ||
    description.resolvedFlags.pictureSize !== flags.pictureSize ||
    choosePrecisionOnCuda(flags, needs, 'gpu') !== choosePrecisionOnCuda(flags, needs, 'cpu')
  );
}
