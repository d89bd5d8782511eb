/** Findings about a run that is shorter or longer than its recipe suits. */
import { canScoreQuality, fewestQualityImages, msg } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { PreparedRun, RunPlan } from '../plan.ts';
import type { Finding, Remedy } from './advise.ts';

/** A run with less than this share of its recipe's updates is warned of. */
const leastShareOfSteps = 1 / 3;

/** Whoever gives the steps knows them. In a private run, more steps would also mean more noise. */
export function findFewUpdates(
  { steps, epochs, epsilon, batchSize }: Options,
  { run, totalSteps, defaultSteps, gpuBatchSize }: RunPlan,
): Finding | undefined {
  if ((steps ?? epsilon) !== undefined || totalSteps >= leastShareOfSteps * defaultSteps)
    return undefined;
  const problem = `The run has only ${totalSteps} steps, and ${run.recipe.name} is made for ${defaultSteps}, so it may learn little.`;
  const longer: Remedy = {
    add: { steps: defaultSteps },
    remove: ['epochs'],
    describe: ({ flags }) =>
      msg`${problem} For as many updates, give ${flags}${epochs === undefined ? '' : ' instead of --epochs'}.`,
  };
  // The epochs were typed with a usual batch in mind, and the large one for GPUs was not.
  const keepsEpochs =
    epochs !== undefined && batchSize === undefined && run.batchSize === gpuBatchSize;
  const smaller = [64, 32, 16, 8, 4, 2]
    .filter((factor) => keepsEpochs && factor * totalSteps <= defaultSteps)
    .map((factor): Remedy => ({
      add: { batchSize: Math.ceil(run.batchSize / factor), shards: run.shardCount },
      describe: ({ flags }) =>
        msg`${problem} ${flags} gives more updates in the same epochs; without --epochs, it trains for its full length.`,
    }));
  return { topic: 'few-updates', problem, remedies: [...smaller, longer] };
}

/** Says why a run lacks the scores that its recipe has by default. */
export function findNoScores(
  options: Options,
  plan: RunPlan,
  { recipe, dataset }: Pick<PreparedRun, 'recipe' | 'dataset'>,
): Finding | undefined {
  const isExpected =
    canScoreQuality(recipe) && (options.qualityImages ?? options.epsilon) === undefined;
  if (recipe.qualityImages === undefined || !isExpected || plan.qualityImages > 0) return undefined;
  const why =
    dataset.count < fewestQualityImages
      ? `they need ${fewestQualityImages} images, and the data has ${dataset.count}`
      : 'they would take much of the time of so short a run';
  const problem = `The scores fid and coverage are off: ${why}.`;
  const scored: Remedy = {
    add: { qualityImages: Math.min(recipe.qualityImages, dataset.count) },
    describe: ({ flags }) => msg`${problem} ${flags} turns them on.`,
  };
  // The recipe's own evaluations would run too, on held-out data that may not exist.
  return {
    topic: 'no-scores',
    problem,
    remedies: recipe.evaluations === undefined ? [scored] : [],
  };
}
