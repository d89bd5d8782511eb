/** Plans a private run (`--epsilon`): refuses what cannot be private, and chooses the noise. */
import { resolve } from 'node:path';
import { LockstepError, type Privacy, type Recipe } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { OpenData } from '../../training/data/open-data.ts';
import { createAccountant, noiseMultiplierFor } from '../../training/privacy/accountant.ts';
import { privateRounds } from '../../training/privacy/spent.ts';
import { listAncestors } from '../fine-tuning/ancestors.ts';
import type { InitSource } from '../initial-weights/source.ts';
import type { ConfiguredModel, PlanContext, Schedule, TrainingData } from '../plan.ts';
import { chooseDelta } from '../privacy.ts';
import type { RunMetadata } from '../run-metadata.ts';

type Flags = Pick<Options, 'epsilon' | 'delta' | 'maxGradNorm' | 'data' | 'plannedSteps'>;

interface PlannedTraining extends Schedule {
  readonly recipe: Recipe;
  readonly dataset: OpenData;
  readonly batchSize: number;
}

/** Returns undefined for a run without privacy. */
export async function planPrivacy(
  flags: Flags,
  { recipe, description }: ConfiguredModel,
  { dataset, batch: { batchSize } }: TrainingData,
  schedule: Schedule,
  { source, stored }: PlanContext,
): Promise<Privacy | undefined> {
  const training = { ...schedule, recipe, dataset, batchSize };
  return stored === undefined
    ? chooseNoise(flags, source, training, description.statisticsNoise)
    : readStoredPrivacy(flags, stored, training);
}

function refuse(sentence: string): never {
  throw new LockstepError('usage', sentence);
}

/** Chooses the least noise that keeps the budget of a new run. Throws `usage`. */
async function chooseNoise(
  flags: Flags,
  source: InitSource | undefined,
  training: PlannedTraining,
  statisticsNoise: number | undefined,
): Promise<Privacy | undefined> {
  const { batchSize, phases, dataset } = training;
  // The repeat of a run that was shortened has its noise, and so is no second model of the data.
  const totalSteps = Math.max(training.totalSteps, flags.plannedSteps ?? 0);
  const { epsilon, maxGradNorm = 1 } = flags;
  if (epsilon === undefined) return undefined;
  checkRecipe(training);
  if (source !== undefined) await checkInitialWeights(source, flags, training);
  const samples = dataset.expectedCount ?? dataset.count;
  if (batchSize > samples)
    refuse(
      `--epsilon needs a batch of at most the ${samples} samples of the data, not of ${batchSize}. Lower --batch-size.`,
    );
  const budget = {
    epsilon,
    delta: chooseDelta(flags, samples),
    samples,
    ...(statisticsNoise && { statisticsNoise }),
  };
  const noiseMultiplier =
    noiseMultiplierFor({ ...budget, batchSize, rounds: privateRounds(phases, totalSteps) }) ??
    refuse(
      `No noise multiplier reaches --epsilon ${epsilon} in ${totalSteps} steps. Raise --epsilon, or lower --steps or --epochs.`,
    );
  return { ...budget, maxGradNorm, noiseMultiplier };
}

function checkRecipe({ recipe, phases, totalSteps }: PlannedTraining): void {
  const cannot = (why: string): never =>
    refuse(`The recipe '${recipe.name}' cannot be trained with --epsilon: ${why}.`);
  if (privateRounds(phases, totalSteps) === 0) cannot('none of its phases reads data');
  const sharing = phases.find(({ sameBatch }) => sameBatch === true);
  if (sharing !== undefined)
    cannot(
      `the phase '${sharing.name}' reads a batch again, and epsilon holds only if each batch is sampled anew. Remove sameBatch`,
    );
  const reduced = Object.entries(recipe.optimizers).find(
    ([, { reduceOnPlateau }]) => reduceOnPlateau !== undefined,
  );
  if (reduced !== undefined)
    cannot(
      `the learning rate of '${reduced[0]}' follows evaluations, which have no noise. Remove reduceOnPlateau`,
    );
}

/**
 * Refuses weights that have seen the same data, in their own run or in one that it began from: they
 * have spent privacy that the new budget does not count.
 */
async function checkInitialWeights(
  source: InitSource,
  { data }: Flags,
  { dataset }: PlannedTraining,
): Promise<void> {
  for (const [generation, { text, config, about }] of (await listAncestors(source)).entries()) {
    const hasSameFiles =
      about.fileMarks?.some((mark) => dataset.fileMarks?.includes(mark)) === true;
    // Data at the same place may have grown, and still holds the earlier samples. Without a place,
    // both are MNIST.
    const isSamePlace = config.data === (data && resolve(data));
    if (hasSameFiles || isSamePlace || about.datasetSha256 === dataset.sha256) {
      const isOnlyPlace =
        data !== undefined && !hasSameFiles && about.datasetSha256 !== dataset.sha256;
      const remark = isOnlyPlace
        ? ` If ${data} now holds none of the earlier samples, give it another name.`
        : '';
      const spent =
        about.privacy === undefined
          ? 'without privacy'
          : `with epsilon ${about.privacy.epsilon}, which the new run would add to`;
      const subject = generation === 0 ? source.text : `${source.text} goes back to ${text}, which`;
      const advice = `Start from weights of other data, or drop --init-from.${remark}`;
      refuse(`--init-from ${subject} was trained on the same data, ${spent}. ${advice}`);
    }
  }
}

/** Returns the stored settings. Throws `resume-invalid` if the run would exceed its budget. */
function readStoredPrivacy(
  { epsilon }: Flags,
  { privacy }: RunMetadata,
  { batchSize, phases, totalSteps }: PlannedTraining,
): Privacy | undefined {
  if (privacy?.epsilon !== epsilon)
    throw new LockstepError(
      'resume-invalid',
      "The run's config.json has an epsilon that differs from the one that the run began with. Restore the file.",
    );
  if (privacy === undefined) return undefined;
  const spent = createAccountant({
    ...privacy,
    batchSize,
    rounds: privateRounds(phases, totalSteps),
  })();
  if (spent <= privacy.epsilon) return privacy;
  throw new LockstepError(
    'resume-invalid',
    `${totalSteps} steps would spend epsilon ${spent.toFixed(3)}, and the budget of the run is ${privacy.epsilon}: the noise multiplier was chosen for the run's original length. Drop --steps and --epochs.`,
  );
}
