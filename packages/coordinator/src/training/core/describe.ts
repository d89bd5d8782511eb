/**
 * Describes the state of a run and of each worker: for /status, metrics, the log and error
 * messages.
 */
import type { PeerId } from '@lockstep/shared';
import { expectedWorkers, readyWorkers, shardsOwed, type State, type Worker } from './state.ts';

export function describe(state: State): string {
  const { stage, evaluation, plan, cursor } = state;
  if (stage === 'ended') return 'The run has ended.';
  if (stage !== 'training') return waitingFor(state);
  const ofAll = plan.isDriven === true ? '' : ` of ${plan.totalSteps}`;
  const what =
    evaluation === undefined
      ? `step ${cursor.step + 1}${ofAll}, phase ${plan.phases[cursor.phase]?.name ?? ''}`
      : `evaluation ${plan.evaluate!.evaluations[evaluation.evaluation]!.name} after step ${cursor.step}`;
  const late = awaitedWorkers(state);
  if (state.task?.kind === 'return' && late.length > 0)
    return `Waiting for the model from ${late.join(', ')}.`;
  if (state.loan?.stage === 'lending') return `Sending the model to ${late.join(', ')}.`;
  if (late.length > 0) return `Waiting for results of ${what} from ${late.join(', ')}.`;
  return `Between ${evaluation === undefined ? 'rounds at' : 'batches of'} ${what}.`;
}

export function awaitedWorkers({ workers, loan }: State): string[] {
  const isTraining = ({ replica }: Worker): boolean =>
    replica?.isTraining === true &&
    replica.loan === loan?.id &&
    (loan.stage === 'lending'
      ? replica.receivedSegments !== undefined
      : replica.reports.length === 0);
  return [...workers.values()]
    .filter((worker) => shardsOwed(worker).length > 0 || isTraining(worker))
    .map(({ name }) => name);
}

export function preparingWorkers({ workers }: State): string[] {
  return [...workers.values()].filter(({ isReady }) => !isReady).map(({ name }) => name);
}

/**
 * Says how many workers a run waits for, and names those that are there: '1 of 2 workers (ready:
 * a)'.
 */
export function missingWorkers(state: State): string {
  const { plan } = state;
  const wanted =
    state.stage === 'starved' ? plan.minWorkers : Math.max(plan.minWorkers, expectedWorkers(state));
  const ready = readyWorkers(state).map(({ name }) => name);
  const preparing = preparingWorkers(state);
  const connected = `ready: ${ready.join(', ') || 'none'}${preparing.length === 0 ? '' : `; preparing: ${preparing.join(', ')}`}`;
  return `${Math.max(1, wanted - ready.length)} of ${wanted} workers (${connected})`;
}

function waitingFor(state: State): string {
  const { workerCommand } = state.plan;
  return `Waiting for ${missingWorkers(state)}.${workerCommand === undefined ? '' : ` Start one with: ${workerCommand}`}`;
}

/** The states of a worker. `spare`: ready, and there are more workers than shards. */
export const workerStates = ['joining', 'ready', 'computing', 'spare'] as const;
export type WorkerState = (typeof workerStates)[number];

export function statesOfWorkers({ workers, plan }: State): Map<PeerId, WorkerState> {
  let ready = 0;
  const stateOf = ({ isReady, work, replica }: Worker): WorkerState => {
    if (!isReady) return 'joining';
    ready += 1;
    if (work !== undefined || replica?.isTraining === true) return 'computing';
    return ready > plan.run.shardCount ? 'spare' : 'ready';
  };
  return new Map([...workers.values()].map((worker) => [worker.peer, stateOf(worker)]));
}

export function countWorkers(state: State): Record<WorkerState, number> {
  const counts = { joining: 0, ready: 0, computing: 0, spare: 0 };
  for (const each of statesOfWorkers(state).values()) counts[each] += 1;
  return counts;
}
