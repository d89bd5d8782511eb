/** The list of all callbacks. */
import type { Options } from '../../options/option-table.ts';
import type { TrainingProgram } from '../program.ts';
import { adviseOnGpus, adviseOnNetwork, adviseOnPlan } from './advice.ts';
import { keepBestCheckpoints, openJudges } from './best-checkpoints.ts';
import type { Callback, Watched } from './callback.ts';
import { watchCollapse } from './collapse.ts';
import { warnOfFullDisk } from './disk-space.ts';
import { keepBest } from './keep-best.ts';
import { reportMirror } from './mirror.ts';
import { suggestNextCommands } from './next-commands.ts';
import { warnOfOverfitting } from './overfitting.ts';
import { reportPrivacy } from './privacy.ts';
import { feedSteps } from './steps.ts';
import { writeTensorBoard } from './tensorboard.ts';

/**
 * Returns the callbacks of a session, in the order in which each hook is called. `training` is
 * absent for a pool, whose script has the loop.
 */
export async function listCallbacks(
  options: Options,
  { log, onStep }: Pick<TrainingProgram, 'log' | 'onStep'>,
  training?: Watched,
): Promise<Callback[]> {
  const judges = training && openJudges(training, log);
  return [
    training && options.epsilon !== undefined && reportPrivacy(training, log),
    training && adviseOnPlan(training, log),
    adviseOnGpus(training, log),
    adviseOnNetwork(log),
    training && (await warnOfFullDisk(training, log)),
    training?.mirror && reportMirror(training.mirror),
    options.tensorboard && writeTensorBoard(log),
    training && onStep && feedSteps(training, onStep),
    training && warnOfOverfitting(training, log),
    training && suggestNextCommands(training, log),
    judges && (await watchCollapse(judges, training, log)),
    judges?.best && keepBest(judges.best, log),
    judges && keepBestCheckpoints(judges, training.run.directory, log),
  ].filter((each) => typeof each === 'object');
}
