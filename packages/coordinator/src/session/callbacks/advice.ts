/** Advice on a run's options: by its plan, and by where its time goes. */
import { hostname } from 'node:os';
import type { Logger } from '@lockstep/shared';
import { advise, type Finding, withoutPlanner } from '../../planning/advice/advise.ts';
import { findCostlyShards } from '../../planning/advice/costly-shards.ts';
import { findSlowNetwork } from '../../planning/advice/network.ts';
import { findWaitingGpus } from '../../planning/advice/workers.ts';
import type { Placement } from '../../planning/place-workers.ts';
import type { PlannedTraining } from '../../planning/plan-training.ts';
import { remarkOnPlan, situationOf, warnOfPlan } from '../../planning/review-plan.ts';
import type { Callback, StartedRun } from '../../reporting/callback.ts';
import { measureGpuUtilization } from '../../reporting/gpu-utilization.ts';
import { measureTraffic } from '../../reporting/network-traffic.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import { warnOfSlowData } from '../../reporting/slow-data.ts';
import type { State } from '../../training/core/state.ts';
import type { Plan } from '../../training/core/plan.ts';

export function adviseOnPlan(planned: PlannedTraining, log: Logger): Callback {
  let placed: Placement;
  return {
    onPlan: (placement) => warnOfPlan(planned, (placed = placement), log),
    onEvent: handleEvents({ announce: () => remarkOnPlan(planned, placed, log) }),
  };
}

/** Tells a new run once if it would be clearly faster with fewer shards. */
export function adviseOnShards(planned: PlannedTraining | undefined, log: Logger): Callback {
  let situation = withoutPlanner;
  let run: StartedRun;
  let state: Pick<State, 'workers'>;
  let dueStep = 16;
  return {
    onPlan: (placement) => void (situation = situationOf(planned!, placement)),
    onStart: (started) => void (run = started),
    onEvent: handleEvents({
      'change-state': (event) => void ({ state } = event),
      'report-step'({ line }) {
        if (run.step > 0 || line.step < dueStep) return;
        // A script's loop shows only over time how long it is.
        dueStep *= 2;
        const workers = [...state.workers.values()];
        if (!workers.every(({ backend }) => backend === 'tensorflow')) return;
        const { plan } = run;
        const count = Math.max(workers.length, plan.workersWanted);
        const finding = findCostlyShards(run.manifests(), plan.run, count, plan.totalSteps);
        if (finding === undefined) return;
        dueStep = Infinity;
        // A script's user sees only warnings.
        log[plan.isDriven ? 'warn' : 'info'](advise(finding, situation));
      },
    }),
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
