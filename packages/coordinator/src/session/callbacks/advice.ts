/** Advice on a run's options: by its plan, and by where its time goes. */
import { hostname } from 'node:os';
import type { Logger } from '@lockstep/shared';
import { measureGpuUtilization } from '../../reporting/gpu-utilization.ts';
import { createNetworkAdvice } from '../../reporting/network-advice.ts';
import { advise, withoutPlanner } from '../../planning/advice/advise.ts';
import { findWaitingGpus } from '../../planning/advice/workers.ts';
import type { Placement } from '../../planning/place-workers.ts';
import { remarkOnPlan, situationOf, warnOfPlan } from '../../planning/review-plan.ts';
import type { Callback, Watched } from './callback.ts';

export function adviseOnPlan({ planned }: Watched, log: Logger): Callback {
  let placed: Placement;
  return {
    onPlan: (placement) => warnOfPlan(planned, (placed = placement), log),
    onBegin: () => remarkOnPlan(planned, placed, log),
  };
}

export function adviseOnGpus(
  training: Pick<Watched, 'planned'> | undefined,
  log: Logger,
): Callback {
  const gpuBatchSize = training?.planned.prepared.plan.gpuBatchSize;
  let situation = withoutPlanner;
  return {
    onPlan: (placement) => void (situation = situationOf(training!.planned, placement)),
    onStart: ({ plan: { run } }) =>
      measureGpuUtilization(run.shardCount, (workers, share) => {
        const finding = findWaitingGpus({ batchSize: run.batchSize, workers, gpuBatchSize }, share);
        if (finding !== undefined) log.info(advise(finding, situation));
      }),
  };
}

export function adviseOnNetwork(log: Logger): Callback {
  return { onStart: ({ plan }) => createNetworkAdvice(plan, hostname(), log) };
}
