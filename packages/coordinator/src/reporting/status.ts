/** The state of a run, as `/status` and `/readyz` answer it and the live page shows it. */
import type { Clock } from '@lockstep/shared';
import type { Plan } from '../training/core/plan.ts';
import { readyWorkers, type State } from '../training/core/state.ts';
import {
  countWorkers,
  describe,
  statesOfWorkers,
  type WorkerState,
} from '../training/core/describe.ts';
import type { StragglerCause } from '../training/core/stragglers.ts';
import type { Metrics } from './metrics/metrics.ts';
import type { WorkerTimes } from './worker-times.ts';

export interface Status {
  readonly state: 'starting' | 'waiting' | 'training' | 'done';
  /** Why the run is in its state, in one sentence. */
  readonly reason: string;
  readonly ready: boolean;
  readonly runId: string;
  readonly recipe: string;
  readonly step: number;
  /** Number of steps at which the run is complete. */
  readonly steps: number;
  readonly workers: {
    readonly wanted: number;
    /** Number of workers that have joined. */
    readonly live: number;
    readonly states: Readonly<Record<string, number>>;
    readonly each: readonly WorkerStatus[];
  };
}

export interface WorkerStatus {
  readonly name: string;
  /** Name of the worker in metrics; `other` before it has joined. */
  readonly label: string;
  readonly state: WorkerState;
  readonly host: string;
  readonly pid: number;
  readonly backend: string;
  readonly device: string;
  /** The device as nvidia-smi numbers it, if that differs. */
  readonly card?: string;
  readonly shardsCommitted: number;
  /** How much longer than usual the worker takes to send its results; null while unknown. */
  readonly lateSeconds: number | null;
  /** Why the worker is repeatedly late; null for one that keeps up. */
  readonly lateBecause: StragglerCause | null;
  readonly quarantined: boolean;
}

const states = {
  gathering: 'waiting',
  training: 'training',
  starved: 'waiting',
  ended: 'done',
} as const;

type WorkerSources = Pick<WorkerTimes, 'standing'> &
  Pick<Metrics, 'workerLabel'> &
  Pick<Clock, 'nowMs'>;

/**
 * Describes a run and its workers, for `/status` and the live page. `state` is undefined while the
 * coordinator starts.
 */
export function statusOf(
  plan: Plan,
  recipe: string,
  state: State | undefined,
  sources: WorkerSources,
): Status {
  const common = { runId: plan.runId, recipe, steps: plan.totalSteps };
  const none = { wanted: plan.workersWanted, live: 0, states: {}, each: [] };
  if (state === undefined)
    return {
      ...common,
      state: 'starting',
      reason: 'The coordinator is starting.',
      ready: false,
      step: 0,
      workers: none,
    };
  const { stage } = state;
  return {
    ...common,
    state: states[stage],
    reason: describe(state),
    ready: stage === 'training' || stage === 'ended',
    step: state.cursor.step,
    workers: {
      wanted: plan.workersWanted,
      live: readyWorkers(state).length,
      states: countWorkers(state),
      each: workersOf(state, sources),
    },
  };
}

function workersOf(state: State, { standing, workerLabel, nowMs }: WorkerSources): WorkerStatus[] {
  const states = statesOfWorkers(state);
  return [...state.workers.values()].map(
    ({ peer, name, host, pid, backend, device, card, shardsCommitted, reliability }) => {
      const { lateSeconds = null, cause = null } = standing(name) ?? {};
      const quarantined = reliability.quarantinedUntilMs > nowMs();
      const fields = {
        host,
        pid,
        backend,
        device,
        ...(card !== undefined && { card }),
        shardsCommitted,
        lateSeconds,
        lateBecause: cause,
        quarantined,
      };
      return { name, label: workerLabel(name), state: states.get(peer)!, ...fields };
    },
  );
}
