/** Advice on a run's options: by its plan, and by where its time goes. */
import { hostname } from 'node:os';
import type { Logger } from '@lockstep/shared';
import { measureGpuUtilization } from '../../reporting/gpu-utilization.ts';
import { createNetworkAdvice } from '../../reporting/network-advice.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import { advise, withoutPlanner } from '../../planning/advice/advise.ts';
import { findWaitingGpus } from '../../planning/advice/workers.ts';
import type { Placement } from '../../planning/place-workers.ts';
import { remarkOnPlan, situationOf, warnOfPlan } from '../../planning/review-plan.ts';
import type { Plan } from '../../training/core/plan.ts';
import type { Callback } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';

export function adviseOnPlan({ planned }: Watched, log: Logger): Callback {
  let placed: Placement;
  return {
    onPlan: (placement) => warnOfPlan(planned, (placed = placement), log),
    onEvent: handleEvents({ announce: () => remarkOnPlan(planned, placed, log) }),
  };
}

export function adviseOnGpus(
  training: Pick<Watched, 'planned'> | undefined,
  log: Logger,
): Callback {
  const gpuBatchSize = training?.planned.plan.gpuBatchSize;
  let plan: Plan;
  let situation = withoutPlanner;
  return {
    onPlan: (placement) => void (situation = situationOf(training!.planned, placement)),
    onStart: (started) => void ({ plan } = started),
    ...measureGpuUtilization((workers, share) => {
      const finding = findWaitingGpus(
        { batchSize: plan.run.batchSize, workers, gpuBatchSize },
        share,
      );
      if (finding !== undefined) log.info(advise(finding, situation));
    }),
  };
}

export function adviseOnNetwork(log: Logger): Callback {
  return createNetworkAdvice(hostname(), log);
}
