/** The callbacks that depend on a run's options. `../recording.ts` has those of every run. */
import type { Options } from '../../options/option-table.ts';
import { writeTensorBoard } from '../../reporting/tensorboard/writer.ts';
import { writeTrace } from '../../reporting/trace/trace.ts';
import { feedSteps } from '../../reporting/training-steps.ts';
import type { TrainingProgram } from '../program.ts';
import { adviseOnPlan, adviseOnSpeed } from './advice.ts';
import { keepBestCheckpoints, openJudges } from './best-checkpoints.ts';
import type { Callback } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';
import { watchCollapse } from './collapse.ts';
import { warnOfFullDisk } from './disk-space.ts';
import { warnOfNoLearning } from './learning.ts';
import { reportMirror } from './mirror.ts';
import { suggestNextCommands } from './next-commands.ts';
import { warnOfOverfitting } from './overfitting.ts';
import { reportPrivacy } from './privacy.ts';

/**
 * Returns the callbacks of a session, in the order in which each hook is called. `training` is
 * absent for a pool, whose script has the loop.
 */
export async function listCallbacks(
  options: Options,
  { log, onStep }: Pick<TrainingProgram, 'log' | 'onStep'>,
  training?: Watched,
): Promise<Callback[]> {
  const judges = training && (await openJudges(training, log));
  return [
    training &&
      options.epsilon !== undefined &&
      !training.planned.plan.hasNoEpsilon &&
      reportPrivacy(training, log),
    training && adviseOnPlan(training.planned, log),
    ...adviseOnSpeed(training?.planned, log),
    training && (await warnOfFullDisk(training, log)),
    training?.mirror && reportMirror(training.mirror),
    options.trace && writeTrace(log),
    options.tensorboard && writeTensorBoard(log),
    training && onStep && feedSteps(training.planned.dataset.count, onStep),
    training && warnOfOverfitting(training, log),
    training && suggestNextCommands(training, log),
    judges && (await watchCollapse(judges, training, log)),
    // It reads the watch after that has taken the step.
    judges && warnOfNoLearning(judges.watch, training, log),
    judges && keepBestCheckpoints(judges, training, log),
  ].filter((each) => typeof each === 'object');
}
