/**
 * Carries out what the worker's core decides: one event at a time, its effects in order, and the
 * timer.
 */
import {
  type ClientEvents,
  type ClientTransport,
  type Clock,
  describeObstacle,
  encode,
  type Frames,
  type Hello,
  largeMessageBytes,
  leavesHost,
  type Logger,
  type Chunked,
  ready,
  type Stop,
  type Timer,
  withPauses,
  version,
} from '@lockstep/shared';
import { obtainBases } from '@lockstep/models/core';
import { createJobs, type JobsOptions } from './compute/jobs.ts';
import type { Effect, Event, Run } from './core/events.ts';
import { createState, nextDeadlineMs, type Options, type State } from './core/state.ts';
import { step } from './core/step.ts';
import { noObserver, type Observer } from './metrics/observer.ts';
import { createProgressLog } from './metrics/progress-log.ts';
import { createAnswers } from './wire/answers.ts';
import { type BasePieces, createBasePieces } from './wire/base-pieces.ts';
import { receive } from './wire/inbound.ts';
import { createModelTransfers } from './wire/model-transfers.ts';
import type { MemorySharing } from './wire/sharing.ts';

/**
 * Settings of a worker, and the functions with which it connects and computes.
 */
export interface RuntimeOptions
  extends Options, Omit<JobsOptions, 'observer' | 'emit' | 'answerMemory' | 'beginTransfer'> {
  readonly connect: (events: ClientEvents) => ClientTransport;
  readonly identity: Omit<Hello, 'type' | 'version' | 'region'>;
  readonly sharing: MemorySharing;
  readonly observer?: Observer;
  /**
   * Size from which an answer that is sent in messages waits until the coordinator fetches it.
   * Default: 64 MiB.
   */
  readonly longAnswerBytes?: number;
  readonly stopRequested: Promise<Stop>;
}

export type Outcome = Omit<Extract<Effect, { do: 'exit' }>, 'do'>;

const lingerMs = 500;

/** Takes part in runs until the coordinator, a request to stop or an error ends it. */
export async function runWorker(options: RuntimeOptions): Promise<Outcome> {
  const {
    endpoint,
    identity,
    sharing,
    clock,
    log,
    observer = noObserver,
    longAnswerBytes = 64 * 2 ** 20,
  } = options;
  const send = (frames: Frames): void => transport.send(frames);
  const answers = createAnswers({ sharing, send, longAnswerBytes, clock, observer });
  const { take, close } = createLoop(createState(options, clock.nowMs()), clock, perform);
  const emit = (event: Event): void => take(ready(event));
  const basePieces = createBasePieces(send, clock);
  const transfers = createModelTransfers(sharing, send);
  const jobs = createJobs({
    ...options,
    observer,
    emit,
    answerMemory: answers.memoryFor,
    beginTransfer: transfers.begin,
    createCompute: async (run) => options.createCompute(await withBases(run, basePieces, log)),
  });
  const ignore = (reason: string): void => log.warn(`Ignored ${reason} from the coordinator.`);
  const receiver = {
    peer: identity.peer,
    sharing,
    sendSegment: answers.sendSegment,
    basePieces,
    transfers,
    ignore,
  };
  const transport = options.connect({
    ...connectionEvents(observer, emit, answers.drop),
    message: (pieces) => take(receive(pieces, receiver)),
  });
  sharing.listen((frames) => take(receive(frames, receiver)));
  let end: (outcome: Outcome) => void;
  const ended = new Promise<Outcome>((resolve) => (end = resolve));

  const countShards = createProgressLog(log, clock.nowMs);

  function* perform(effect: Effect): Chunked<void> {
    if (effect.do === 'hello')
      send(encode(helloOf(options, effect.gpuFault), paddingFor(endpoint)));
    else if (effect.do === 'ready')
      send(encode({ ...effect.message, ...describeSharing(sharing) }));
    else if (effect.do === 'send') {
      send(encode(effect.message));
      if (effect.message.type === 'report')
        for (const { shards } of [effect.message, ...(effect.message.later ?? [])])
          countShards(shards);
    } else if (effect.do === 'answer') {
      yield* answers.send(effect.answer, effect.isLast, effect.isPosted);
      if (effect.answer.task === 'gradient') countShards(effect.answer.outcomes.length);
    } else if (effect.do === 'prepare') {
      if (effect.built === undefined) log.info(describeRun(effect.run));
      jobs.prepare(effect.run, effect.built);
    } else if (effect.do === 'probe') jobs.probe(effect.order);
    else if (effect.do === 'compute') jobs.compute(effect.order);
    else if (effect.do === 'borrow') jobs.borrow(effect.order);
    else if (effect.do === 'train') jobs.takeRound(effect.round);
    else if (effect.do === 'recall') jobs.recall(effect.why, effect.abandonsFrom);
    else if (effect.do === 'end-loan') jobs.endLoan();
    else if (effect.do === 'log') log[effect.level ?? 'info'](effect.sentence);
    else {
      const { do: _, ...outcome } = effect;
      end(outcome);
    }
  }

  // Sets the timer that ends the search for a coordinator.
  emit({ type: 'tick' });
  void options.stopRequested.then((stop) => emit({ type: 'stop', ...stop }));
  const outcome = await ended;
  close();
  basePieces.close();
  await jobs.close();
  await transport.close(lingerMs);
  sharing.close();
  return outcome;
}

/** The frames after a HELLO. A network that loses large packets loses them, and is then examined. */
function paddingFor(endpoint: string): Frames {
  return leavesHost(endpoint) ? [new Uint8Array(largeMessageBytes)] : [];
}

/** The fields of READY that say how this worker exchanges tensors with the coordinator. */
function describeSharing(sharing: RuntimeOptions['sharing']) {
  return {
    carrier: sharing.carrier().name,
    hasMailbox: sharing.hasMailbox() || undefined,
    hasSamples: sharing.table() !== undefined || undefined,
  };
}

function describeRun({ recipe, batchSize, shardCount }: Run): string {
  const shards = `${shardCount} shard${shardCount === 1 ? '' : 's'}`;
  return `Connected. Compiling and checking the model of recipe ${recipe.name}: batch size ${batchSize} in ${shards} (micro-batches).`;
}

/** Turns the changes of the connection into events. A lost one also drops waiting answers. */
function connectionEvents(
  observer: Observer,
  emit: (event: Event) => void,
  dropAnswers: () => void,
): Omit<ClientEvents, 'message'> {
  return {
    up() {
      observer.connected(true);
      emit({ type: 'up' });
    },
    down() {
      dropAnswers();
      observer.connected(false);
      emit({ type: 'down' });
    },
    blocked: (blockage) => emit({ type: 'blocked', reason: describeObstacle(blockage) }),
    refused: (reason) =>
      emit({
        type: 'failed',
        code: 'refused',
        reason: `The coordinator refused this worker: ${reason}`,
      }),
  };
}

/**
 * Returns a run with the paths that the files of its bases have on this machine, after fetching
 * those that it lacks.
 */
async function withBases(run: Run, { read }: BasePieces, log: Logger): Promise<Run> {
  return run.bases === undefined ? run : { ...run, bases: await obtainBases(run.bases, read, log) };
}

/**
 * Handles a worker's events one at a time. Long messages and answers pause between their parts, so
 * that the process stays responsive.
 */
function createLoop(state: State, clock: Clock, perform: (effect: Effect) => Chunked<void>) {
  const queue: Chunked<Event | undefined>[] = [];
  let draining = false;
  let timer: Timer | undefined;

  function take(arrived: Chunked<Event | undefined>): void {
    queue.push(arrived);
    if (!draining) withPauses(drain(), (goOn) => clock.after(0, goOn));
  }

  function* drain(): Chunked<void> {
    draining = true;
    for (let arrived = queue.shift(); arrived !== undefined; arrived = queue.shift()) {
      const event = yield* arrived;
      if (event !== undefined)
        for (const effect of step(state, event, clock.nowMs())) yield* perform(effect);
    }
    draining = false;
    timer?.cancel();
    const deadlineMs = nextDeadlineMs(state);
    if (deadlineMs !== undefined)
      timer = clock.after(Math.max(0, deadlineMs - clock.nowMs()), () =>
        take(ready({ type: 'tick' })),
      );
  }

  return { take, close: () => timer?.cancel() };
}

function helloOf({ identity, sharing }: RuntimeOptions, gpuFault: string | undefined): Hello {
  const { isOnGpu: _, card: __, ...others } = identity;
  const onCpu = gpuFault !== undefined && { ...others, device: 'CPU', gpuFault };
  const region = sharing.offer;
  return { type: 'hello', version, ...(onCpu || identity), ...(region && { region }) };
}
