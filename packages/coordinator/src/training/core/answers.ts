/**
 * Handles a RESULT. Messages that do not match the state of the core are dropped and counted here
 * (invariant I3).
 */
import { cover, isNode, nodeKey, type PeerId, shardsUnder } from '@lockstep/shared';
import { auditOf, unassign } from './audit.ts';
import type { Event } from './events.ts';
import { dismiss, refuse } from './membership.ts';
import { fenceOf } from './messages.ts';
import { isOwed, learn, supersede } from './pace.ts';
import { noteInTime } from './quarantine.ts';
import { type DropReason, record } from './reports.ts';
import type { State, Worker } from './state.ts';
import { confirm } from './verdicts.ts';

export type PeerEvent = Extract<Event, { from: PeerId }>;
type Result = Extract<Event, { type: 'result' }>;

/**
 * Why a worker's message must be ignored; undefined if it counts. READY, READ, PROBED and LEAVE may
 * come in any round.
 */
export function dropReasonOf(
  { plan, workers, cursor, task, loan }: State,
  event: PeerEvent,
): DropReason | undefined {
  if (event.runId !== plan.runId) return 'other-run';
  if (event.term !== plan.term) return 'other-term';
  const worker = workers.get(event.from);
  if (event.peer !== worker?.peer) return 'unknown-worker';
  if (
    event.type === 'ready' ||
    event.type === 'read' ||
    event.type === 'probed' ||
    event.type === 'leave'
  )
    return undefined;
  if (event.type === 'received')
    return worker.replica?.isTraining === true && event.transfer === worker.replica.loan
      ? undefined
      : 'unasked';
  if (event.type === 'report' || event.type === 'delay' || event.type === 'stopped') {
    const { replica } = worker;
    if (replica?.isTraining !== true || event.loan !== replica.loan) return 'unasked';
    return event.type === 'stopped' ||
      (event.round === replica.round && event.round < (loan?.fed.round ?? Infinity))
      ? undefined
      : 'other-round';
  }
  if (event.round !== cursor.round) return 'other-round';
  if (event.workId !== worker.work?.id) return 'unasked';
  if (worker.work.shards.length === 0) return 'superseded';
  if (event.type === 'need' || event.type === 'model') return undefined;
  return event.task === task?.kind ? undefined : 'unasked';
}

/** The worker that sent a message. Undefined if the message does not count: then it is dropped. */
export function senderOf(state: State, event: PeerEvent): Worker | undefined {
  const reason = dropReasonOf(state, event);
  if (reason === undefined) return state.workers.get(event.from)!;
  state.effects.push({ do: 'count-dropped', reason });
  // The worker believes that it takes part, but it timed out, or the coordinator was restarted.
  // After BYE it says HELLO again.
  if (reason === 'unknown-worker' || reason === 'other-term') dismiss(state, event.from, '');
  return undefined;
}

export function takeResult(state: State, event: Result): void {
  const late = lateWorker(state, event);
  const worker = senderOf(state, event);
  if (worker === undefined) {
    if (late !== undefined) measureAndRelease(state, late, event);
    return;
  }
  const task = state.task!;
  const { shards } = worker.work!;
  const fault = faultOf(event, shards, task.shards.length);
  if (fault !== undefined)
    return refuse(
      state,
      event.from,
      'compute-failed',
      `The worker's result was unusable: ${fault}.`,
    );
  worker.needRequests = 0;
  noteInTime(worker);
  if (task.kind === 'return' && event.checksum !== worker.replica!.checksum)
    return rejectModel(state, worker);
  const audit = auditOf(task, shards);
  if (audit !== undefined && !confirm(state, audit, worker, event.hash!)) {
    if (!isOwed(state, shards, worker.peer)) unassign(state, shards);
    return measureAndRelease(state, worker, event);
  }
  for (const shard of shards) task.shards[shard] = 'done';
  if (task.kind === 'gradient') worker.shardsCommitted += shards.length;
  if (task.kind === 'gradient') state.computeMs = 1000 * event.computeSeconds;
  if (task.kind === 'return') {
    state.returnMs = state.nowMs - worker.work!.sinceMs;
    state.effects.push({
      do: 'time-transfer',
      direction: 'return',
      seconds: state.returnMs / 1000,
    });
  }
  supersede(state, worker);
  measureAndRelease(state, worker, event);
  const { nodes, outcomes, payload } = event;
  if (task.kind === 'generate') task.generated = payload;
  else if (task.kind === 'replay') task.replay = event.replay;
  else if (task.kind === 'return')
    state.loan!.returned = { payload, worker, replica: worker.replica! };
  else state.effects.push({ do: 'accept', nodes, outcomes, payload });
}

/**
 * Rejects a returned model whose checksum is not the one that the worker reported when it stopped.
 * Another member may still have the intact model.
 */
function rejectModel(state: State, worker: Worker): void {
  const { shards } = worker.work!;
  if (!isOwed(state, shards, worker.peer)) unassign(state, shards);
  worker.work = undefined;
  worker.replica = undefined;
  const reason = `Worker ${worker.name}: its replica changed after it had stopped training. Check the memory of its machine and GPU.`;
  record(state, { event: 'replica-fault' }, reason);
}

/**
 * Acknowledges a segment of the model that is being returned, and restarts the worker's timeout.
 */
export function takeSegment(state: State, event: Extract<Event, { type: 'model' }>): void {
  const late = lateWorker(state, event);
  // Without an acknowledgement the late worker sends no more segments, and its next job cancels the
  // transfer.
  if (late !== undefined) late.work = undefined;
  const worker = senderOf(state, event);
  if (worker === undefined) return;
  worker.deadlineMs = state.nowMs + state.plan.workerTimeoutMs;
  const { workId: transfer, segments } = event;
  const message = { type: 'received', ...fenceOf(state, worker.peer), transfer, segments } as const;
  state.effects.push({ do: 'send', message });
}

/**
 * Returns the sender of an answer if other workers have already completed its WORK. The answer is
 * dropped, but its sender is free for new work.
 */
export function lateWorker(
  state: State,
  event: Extract<Event, { workId: number }>,
): Worker | undefined {
  const reason = dropReasonOf(state, event);
  if (reason !== 'superseded' && reason !== 'other-round') return undefined;
  const worker = state.workers.get(event.from)!;
  const { work } = worker;
  return work?.id === event.workId && work.shards.length === 0 ? worker : undefined;
}

function measureAndRelease(
  state: State,
  worker: Worker,
  { task, computeSeconds, compileSeconds }: Result,
): void {
  const { kind, size, sinceMs, shards } = worker.work!;
  const counts = shards.length > 0;
  const answerMs = state.nowMs - sinceMs;
  learn(state.pace, worker.pace, { kind, msPerShard: answerMs / size, counts, compileSeconds });
  // A worker that was late because it had to compile is not quarantined for that.
  if (compileSeconds !== undefined && !counts) noteInTime(worker);
  const times = { answerSeconds: answerMs / 1000, computeSeconds };
  state.effects.push({
    do: 'measure',
    worker: worker.name,
    task,
    phase: kind,
    shards: size,
    ...times,
    counts,
  });
  worker.work = undefined;
}

/**
 * Describes the fault of a worker's result; undefined if it is sound. It must cover exactly the
 * shards that were assigned, each once.
 */
function faultOf(
  { task, nodes, outcomes, replay }: Result,
  shards: readonly number[],
  shardCount: number,
): string | undefined {
  if (task === 'generate' || task === 'return') return undefined;
  if (task === 'replay') return replay === undefined ? 'it has no findings' : undefined;
  if (task === 'gradient') {
    if (!nodes.every((node) => isNode(node, shardCount)))
      return 'it names subtrees that do not exist';
    const subtrees = cover(shards, shardCount);
    if (nodes.length !== subtrees.length)
      return `it has sums of ${nodes.length} subtrees instead of ${subtrees.length}`;
    if (nodes.map(nodeKey).join() !== subtrees.map(nodeKey).join())
      return `it covers shards ${nodes.flatMap((node) => shardsUnder(node, shardCount)).join()} instead of ${shards.join()}`;
  }
  const judged = outcomes.map(({ shard }) => shard).join();
  return judged === shards.join()
    ? undefined
    : `its losses are of shards ${judged} instead of ${shards.join()}`;
}
