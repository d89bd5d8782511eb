/** Advice on a run's options: by its plan, and by where its time goes. */
import { hostname } from 'node:os';
import type { Logger } from '@lockstep/shared';
import { advise, type Finding, withoutPlanner } from '../../planning/advice/advise.ts';
import { findSlowNetwork } from '../../planning/advice/network.ts';
import { findWaitingGpus } from '../../planning/advice/workers.ts';
import type { Placement } from '../../planning/placement/place-workers.ts';
import type { PlannedTraining } from '../../planning/plan-training.ts';
import { remarkOnPlan, situationOf, warnOfPlan } from '../../planning/review-plan.ts';
import type { Callback } from '../../reporting/callback.ts';
import { measureGpuUtilization } from '../../reporting/gpu-utilization.ts';
import { measureTraffic } from '../../reporting/network-traffic.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import { warnOfSlowData } from '../../reporting/slow-data.ts';
import type { Plan } from '../../training/core/plan.ts';

export function adviseOnPlan(planned: PlannedTraining, log: Logger): Callback {
  let placed: Placement;
  return {
    onPlan: (placement) => warnOfPlan(planned, (placed = placement), log),
    onEvent: handleEvents({ announce: () => remarkOnPlan(planned, placed, log) }),
  };
}

/** Advises a run whose GPUs wait for the coordinator, or whose workers wait for data or the network. */
export function adviseOnSpeed(planned: PlannedTraining | undefined, log: Logger): Callback[] {
  let plan: Plan;
  let situation = withoutPlanner;
  const tell = (finding: Finding | undefined): boolean => {
    if (finding !== undefined) log.info(advise(finding, situation));
    return finding !== undefined;
  };
  const gpuBatchSize = planned?.plan.gpuBatchSize;
  return [
    {
      onPlan: (placement) => void (situation = situationOf(planned!, placement)),
      onStart: (started) => void ({ plan } = started),
    },
    warnOfSlowData(log),
    measureGpuUtilization((workers, share) =>
      tell(findWaitingGpus({ batchSize: plan.run.batchSize, workers, gpuBatchSize }, share)),
    ),
    measureTraffic(hostname(), (cluster, traffic) =>
      tell(findSlowNetwork({ ...cluster, run: plan.run, auditRate: plan.auditRate }, traffic)),
    ),
  ];
}
