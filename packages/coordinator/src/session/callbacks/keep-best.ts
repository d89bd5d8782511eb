/** Marks the best evaluation by the metric of `--keep-best`, and stops early with `--patience`. */
import type { Logger } from '@lockstep/shared';
import type { Best } from '../../storage/run/best.ts';
import type { Callback } from '../../reporting/callback.ts';

export function keepBest(
  { take, ofKeptModel, endedWith, patience, totalSteps }: Best,
  log: Logger,
): Callback {
  return {
    hasEnded(step) {
      if (step >= totalSteps || !endedWith(step)) return false;
      log.info(
        `--patience ${patience} has ended this run before step ${totalSteps}: a higher --patience continues the training.`,
      );
      return true;
    },
    amendEvaluation: ofKeptModel,
    onEvaluation: take,
  };
}
