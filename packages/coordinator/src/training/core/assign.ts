/** Assigns shards to workers, and again to a second worker if the first is late or is audited. */
import { assignShards, evaluationShardSizes } from '@lockstep/shared';
import { handOut } from './ahead.ts';
import { beginAudit, endAuditsOfOne, shardsToAudit } from './audit.ts';
import type { TaskKind } from './events.ts';
import { idleWorkers, lateAfterMs, lateShards } from './pace.ts';
import { rebalance } from './rebalance.ts';
import { isReplayDue } from './replay.ts';
import { readyWorkers, type ShardState, type State, type Worker } from './state.ts';
import { versionsOfTask } from './versions.ts';

/**
 * Begins the next task. An evaluation's next batch comes first, then samples that are due or
 * requested, then the next training round, or its replay.
 */
export function beginTask(state: State): void {
  const { evaluation, gridDue, requestedGeneration: request, cursor, plan } = state;
  const { shardCount } = plan.run;
  if (evaluation !== undefined)
    createTask(state, 'evaluate', evaluationShardSizes(evaluation, plan.run).length);
  else if (gridDue || request !== undefined) createTask(state, 'generate', 1);
  else if (isReplayDue(state)) createTask(state, 'replay', 1);
  else {
    createTask(state, 'gradient', shardCount);
    rebalance(state, readyWorkers(state), cursor.phase);
    // A worker that computes a gradient frees its replica.
    for (const worker of state.workers.values())
      if (worker.replica?.isTraining === false) worker.replica = undefined;
  }
  state.effects.push({
    do: 'begin',
    task: state.task!.kind,
    cursor,
    ...(evaluation === undefined ? {} : { evaluation }),
    ...(request === undefined ? {} : { request }),
  });
}

/** Begins the task that ends a loan: one worker sends its replica. */
export function beginReturn(state: State): void {
  createTask(state, 'return', 1);
  state.effects.push({ do: 'begin', task: 'return', cursor: state.cursor });
}

function createTask(state: State, kind: TaskKind, shardCount: number): void {
  const shards: ShardState[] = Array.from({ length: shardCount }, () => 'waiting');
  const times = { largest: 0, heldSinceMs: undefined, lateAfterMs: undefined };
  state.task = { kind, sinceMs: state.nowMs, shards, audits: [], ...times, generated: undefined };
}

/**
 * Gives waiting shards to idle workers; then, to those that are still idle, shards that are audited
 * or late.
 */
export function assign(state: State): void {
  const task = state.task!;
  endAuditsOfOne(state);
  const waiting = task.shards.flatMap((shard, index) => (shard === 'waiting' ? [index] : []));
  if (waiting.length > 0) {
    const idle = idleWorkers(state);
    const slowness = idle.map((worker) => worker.pace.slowness);
    const assigned = assignShards(waiting, slowness, task.shards.length);
    const chosen = idle.filter((_, index) => assigned[index]!.length > 0);
    for (const worker of chosen) {
      const shards = assigned[idle.indexOf(worker)]!;
      beginAudit(state, shards);
      order(state, worker, shards, false);
    }
    task.lateAfterMs = lateAfterMs(state.pace, paceKind(state), task.largest);
  }
  for (const shards of shardsToAudit(state)) copy(state, shards);
  for (const shards of lateShards(state))
    if (copy(state, shards)) state.effects.push({ do: 'count-copied', shards: shards.length });
}

/**
 * Assigns these shards to a second worker too: the fastest idle one that is allowed to compute
 * them. Returns false if there is none.
 */
function copy(state: State, shards: readonly number[]): boolean {
  const [fastest] = idleWorkers(state, shards).toSorted(
    (a, b) => a.pace.measured - b.pace.measured,
  );
  if (fastest !== undefined) order(state, fastest, shards, true);
  return fastest !== undefined;
}

/** Gives shards to a worker: by a WORK or, if they were handed out ahead, by a START. */
function order(state: State, worker: Worker, shards: readonly number[], isCopy: boolean): void {
  const { plan, cursor, evaluation, nowMs } = state;
  const task = state.task!;
  const { peer: to, seat } = worker;
  for (const shard of shards) task.shards[shard] = 'assigned';
  task.largest = Math.max(task.largest, shards.length);
  const versions = versionsOfTask(state);
  const sends = plan.networks.filter(
    (network) => network in versions && worker.holds[network] !== versions[network],
  );
  const held = sends.filter((network) => worker.holds[network] !== undefined);
  Object.assign(worker.holds, versions);
  const workId = state.nextWorkId;
  state.nextWorkId += 1;
  worker.deadlineMs = nowMs + answerTimeoutMs(state);
  worker.work = { id: workId, kind: paceKind(state), size: shards.length, shards, sinceMs: nowMs };
  // Workers cannot know the batches of a private run.
  const hasData = worker.hasData && plan.run.privacy === undefined && task.kind === 'gradient';
  const message = { workId, task: task.kind, shards, versions, sends, held, hasData } as const;
  const way = handOut(state, worker, shards, isCopy);
  state.effects.push({ do: 'assign', to, seat, cursor, evaluation, ...message, ...way });
}

/**
 * The timeout for generating text is this many times the usual one, since the model runs once for
 * each token, and all texts come in one answer.
 */
const timesForTexts = 10;

function answerTimeoutMs({ plan, task }: State): number {
  return (
    plan.workerTimeoutMs *
    (task!.kind === 'generate' && plan.writing !== undefined ? timesForTexts : 1)
  );
}

/**
 * Returns the key under which this task's timings are kept. Each phase, each evaluation, generation,
 * the return of the model and replays have their own.
 */
function paceKind({ plan, cursor, evaluation, task }: State): number {
  if (task!.kind === 'gradient') return cursor.phase;
  const afterEvaluations = plan.phases.length + 1 + (plan.evaluate?.evaluations.length ?? 0);
  if (task!.kind === 'return') return afterEvaluations;
  if (task!.kind === 'replay') return afterEvaluations + 1 + cursor.phase;
  return plan.phases.length + (task!.kind === 'generate' ? 0 : 1 + evaluation!.evaluation);
}
