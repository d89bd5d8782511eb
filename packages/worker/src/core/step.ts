/**
 * The worker's core: one event in, effects out. No sockets, timers or tensors; time comes in as
 * `nowMs`.
 */
import { isErrorCode, maximumSentence, splitFence } from '@lockstep/shared';
import { nextRoundOf } from './ahead.ts';
import type { Answer, Effect, Event, Order, StartOrder } from './events.ts';
import { inLoan, takeLoan } from './loan.ts';
import {
  exit,
  finishPreparing,
  isCurrent,
  isPreparing,
  join,
  leave,
  lose,
  seek,
  seekAgain,
  seekInVain,
  withVariant,
} from './membership.ts';
import type { State } from './state.ts';

export function step(state: State, event: Event, nowMs: number): Effect[] {
  if (state.stage === 'ended') return [];
  if (state.stopping !== undefined) return drain(state, state.stopping, event, nowMs);
  switch (event.type) {
    case 'up':
      return seek(state, nowMs, [{ do: 'hello' }]);
    case 'down':
      return state.stage === 'seeking' ? [] : lose(state, nowMs);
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
      return isCurrent(state, event) ? [{ do: 'send', message: event }] : [];
    case 'result':
      return respond(state, event);
    case 'bye':
      return event.ended ? exit(state, event.reason) : seekAgain(state, event.reason, nowMs);
    case 'refuse':
      return leave(
        state,
        `The coordinator refused this worker: ${event.reason}`,
        isErrorCode(event.code) ? event.code : 'refused',
      );
    case 'failed':
      return event.run === undefined || isPreparing(state, event.run)
        ? leave(state, event.reason, event.code, event.parts)
        : [];
    case 'stop':
      return stop(state, event, nowMs);
    case 'tick':
      return state.stage === 'seeking' && state.seekDeadlineMs <= nowMs ? seekInVain(state) : [];
  }
}

function takeWork(state: State, order: Order): Effect[] {
  const { workId, versions, sends } = order;
  // Numbers rise within a term: any other is a repetition, whose answer would overwrite one that
  // may still be read.
  if (!isCurrent(state, order) || workId <= state.newestWorkId) return [];
  state.newestWorkId = workId;
  const { round, phase, shards, ahead } = order;
  state.handedOut = ahead && { round, phase, shards, ahead };
  // A replica that has come to this round holds its weights, unless `--wire` has rounded them: then
  // they are sent.
  if (state.loan?.round === order.round)
    for (const network of Object.keys(versions)) state.holds[network] = versions[network]!;
  if (order.task !== 'return') state.loan = undefined;
  // New work after an answer: the coordinator has that answer, or another worker's.
  if (state.answered) state.losses = undefined;
  const networks = Object.keys(versions).filter(
    (network) => state.holds[network] !== versions[network],
  );
  // Asks for every network that is lacking: weights that came with an order that is not computed
  // are not kept.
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
  const next = state.handedOut && nextRoundOf(state.handedOut);
  if (next?.round !== start.round)
    return [
      { do: 'send', message: { type: 'need', ...splitFence(start).fence, workId, networks } },
    ];
  const asWork = { type: 'work', task: 'gradient', pictures: 0, isStarted: true } as const;
  return takeWork(state, { ...start, ...next, ...asWork });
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
  // The LEAVE that follows a last answer must not overtake it.
  const isPosted = computing.isStarted === true && !isLast;
  return [{ do: 'answer', answer, isLast, ...(isPosted && { isPosted }) }];
}

/**
 * Ends a worker that is asked to. What it computes or has borrowed is handed over first, so that no
 * other has to compute it again.
 */
function stop(
  state: State,
  { reason, code }: Extract<Event, { type: 'stop' }>,
  nowMs: number,
): Effect[] {
  const { stage, computing, loan, fence } = state;
  if (stage !== 'member' || (computing === undefined && loan === undefined))
    return leave(state, reason, code);
  state.stopping = { reason, code, deadlineMs: nowMs + state.options.stopTimeoutMs };
  if (loan === undefined) return [];
  const message = {
    type: 'leave',
    ...fence!,
    code: code ?? 'stopped',
    reason: reason.slice(0, maximumSentence),
    hasLoan: true,
  } as const;
  return [{ do: 'send', message }];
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
