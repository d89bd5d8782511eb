/** Reports what a private run has spent: in the log, the metrics and the summary. */
import type { Logger } from '@lockstep/shared';
import { epsilonAfter } from '../../training/privacy/spent.ts';
import type { Callback } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';

export function reportPrivacy({ planned: { plan } }: Watched, log: Logger): Callback {
  const privacy = plan.run.privacy!;
  const spentAfter = epsilonAfter(plan)!;
  return {
    onStart({ metrics, step }) {
      metrics.instruments.privacyEpsilon.set({ kind: 'budget' }, privacy.epsilon);
      metrics.instruments.privacyEpsilon.set({ kind: 'spent' }, spentAfter(step));
    },
    summarize: async (steps) => ({
      summary: { privacy: { ...privacy, epsilon: spentAfter(steps) } },
    }),
    onEnd(completed) {
      const spent = completed?.summary.privacy;
      if (spent === undefined) return;
      log.info(
        `The model is differentially private, with epsilon ${spent.epsilon} and delta ${spent.delta}. Delete its privacy secret, unless you will repeat the run.`,
      );
    },
  };
}
