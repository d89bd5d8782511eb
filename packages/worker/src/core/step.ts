/**
 * The worker's core: one event in, effects out. No sockets, timers or tensors; time comes in as
 * `nowMs`.
 */
import { splitFence } from '@lockstep/shared';
import type { Answer, Effect, Event, Order, StartOrder } from './events.ts';
import { inLoan, takeLoan } from './loan.ts';
import {
  exit,
  finishPreparing,
  hello,
  isCurrent,
  join,
  leave,
  leaveMessage,
  lose,
  noteObstacle,
  seek,
  seekAgain,
  seekInVain,
  takeEndOfRun,
  takeFailure,
  takeGpuFailure,
  takeNotice,
  takeRefusal,
  whileSkipping,
  withVariant,
} from './membership.ts';
import type { State } from './state.ts';

export function step(state: State, event: Event, nowMs: number): Effect[] {
  if (state.stage === 'ended') return [];
  if (state.stopping !== undefined) return drain(state, state.stopping, event, nowMs);
  if (state.stage === 'skipping') return whileSkipping(state, event, nowMs);
  switch (event.type) {
    case 'up':
      return seek(state, nowMs, [hello(state)]);
    case 'down':
      return state.stage === 'seeking' ? [] : lose(state, nowMs);
    case 'blocked':
      return noteObstacle(state, event.reason);
    case 'notice':
      return takeNotice(state, event);
    case 'probe':
      return isCurrent(state, event) ? [{ do: 'probe', order: event }] : [];
    case 'welcome':
      return join(state, event, nowMs);
    case 'prepared':
      return finishPreparing(state, event);
    case 'work':
      return takeWork(state, event);
    case 'start':
      return takeStart(state, event);
    case 'loan':
      return takeLoan(state, event);
    case 'round':
    case 'round-damaged':
    case 'recall':
    case 'report':
    case 'stopped':
      return inLoan(state, event);
    case 'need':
    case 'token':
    case 'progress':
    case 'probed':
    case 'delay':
      return isCurrent(state, event) ? [{ do: 'send', message: event }] : [];
    case 'result':
      return respond(state, event);
    case 'bye':
      return (event.ended ? takeEndOfRun : seekAgain)(state, event.reason, nowMs);
    case 'refuse':
      return takeRefusal(state, event, nowMs);
    case 'failed':
      return takeFailure(state, event);
    case 'gpu-failed':
      return takeGpuFailure(state, event, nowMs);
    case 'stop':
      return stop(state, event, nowMs);
    case 'tick':
      return state.stage === 'seeking' && state.seekDeadlineMs <= nowMs ? seekInVain(state) : [];
  }
}

function takeWork(state: State, order: Order): Effect[] {
  const { workId, versions, sends } = order;
  // WORK ids increase within a term, so any other id is a duplicate. Answering it would overwrite a
  // result that the coordinator may still be reading.
  if (!isCurrent(state, order) || workId <= state.newestWorkId) return [];
  state.newestWorkId = workId;
  const { round, shards, ahead } = order;
  state.handedOut = ahead && { round, shards, ahead };
  // A replica that has reached this round already has the right weights. If `--wire` has rounded
  // them, the coordinator sends them anyway.
  if (state.loan?.round === order.round)
    for (const network of Object.keys(versions)) state.holds[network] = versions[network]!;
  if (order.task !== 'return') state.loan = undefined;
  // New work shows that the coordinator got the last answer, or another worker's, so reset the
  // count of lost connections.
  if (state.answered) state.disconnects = undefined;
  const networks = Object.keys(versions).filter(
    (network) => state.holds[network] !== versions[network],
  );
  // Ask for all outdated networks, including those in this WORK: the weights of a WORK that is not
  // computed are discarded.
  if (networks.some((network) => !sends.includes(network)))
    return [
      { do: 'send', message: { type: 'need', ...splitFence(order).fence, workId, networks } },
    ];
  for (const network of sends) state.holds[network] = versions[network]!;
  state.computing = order;
  return withVariant(state, order.variant, { do: 'compute', order });
}

/** Computes the next round that was handed out ahead, as if its WORK had come. */
function takeStart(state: State, start: StartOrder): Effect[] {
  const { workId, sends: networks } = start;
  if (!isCurrent(state, start) || workId <= state.newestWorkId) return [];
  const { handedOut } = state;
  const [next, ...ahead] = handedOut?.ahead ?? [];
  if (next === undefined || start.round !== handedOut!.round + 1)
    return [
      { do: 'send', message: { type: 'need', ...splitFence(start).fence, workId, networks } },
    ];
  const asWork = { type: 'work', task: 'gradient', isStarted: true } as const;
  return takeWork(state, { ...start, ...next, shards: handedOut!.shards, ahead, ...asWork });
}

/**
 * Sends the answer to the last WORK message. After a lost connection or a newer message the answer
 * is useless, and is dropped.
 */
function respond(state: State, answer: Answer): Effect[] {
  const { computing } = state;
  if (
    state.stage !== 'member' ||
    computing?.workId !== answer.workId ||
    computing.term !== answer.term
  )
    return [];
  state.computing = undefined;
  state.answered = true;
  const isLast = state.stopping !== undefined && answer.task !== 'return';
  // The last answer goes over the socket and not through the mailbox, so that the LEAVE after it
  // cannot overtake it.
  const isPosted = computing.isStarted === true && !isLast;
  return [{ do: 'answer', answer, isLast, ...(isPosted && { isPosted }) }];
}

/**
 * Stops the worker gracefully. It first delivers its current result or the lent model, so that no
 * other worker has to recompute it.
 */
function stop(
  state: State,
  { reason, code }: Extract<Event, { type: 'stop' }>,
  nowMs: number,
): Effect[] {
  const { stage, computing, loan } = state;
  if (stage !== 'member' || (computing === undefined && loan === undefined))
    return leave(state, reason, code);
  state.stopping = { reason, code, deadlineMs: nowMs + state.options.stopTimeoutMs };
  if (loan === undefined) return [];
  return [{ do: 'send', message: { ...leaveMessage(state, reason, code), hasLoan: true } }];
}

/**
 * Handles events of a worker that was asked to stop, and only finishes what it is computing, or
 * returns the model.
 */
function drain(
  state: State,
  { reason, code, deadlineMs }: NonNullable<State['stopping']>,
  event: Event,
  nowMs: number,
): Effect[] {
  switch (event.type) {
    case 'result':
      return [
        ...respond(state, event),
        ...(event.task === 'return' ? [] : leave(state, reason, code)),
      ];
    case 'recall':
    case 'report':
    case 'stopped':
      return inLoan(state, event);
    case 'work':
      if (event.task !== 'return') return deadlineMs <= nowMs ? leave(state, reason, code) : [];
      return takeWork(state, event);
    case 'failed':
      return leave(state, event.reason, event.code, event.parts);
    case 'down':
    case 'bye':
    case 'refuse':
    case 'welcome':
      // The coordinator no longer waits for the answer.
      return exit(state, reason, code);
    default:
      return deadlineMs <= nowMs ? leave(state, reason, code) : [];
  }
}
