/**
 * The event loop of a run. It passes each event to the core, and executes the effects that come
 * back. This is the only part of training with side effects. Long work yields between chunks, so
 * that the process stays responsive. Events that arrive meanwhile are queued.
 */
import {
  byteLengthOf,
  type CarrierName,
  type Carriers,
  type Clock,
  createBacklog,
  encode,
  type Failure,
  type Frames,
  LockstepError,
  type Manifests,
  memoryError,
  type OwnThreads,
  type Chunked,
  type PeerId,
  type Pieces,
  ready,
  type ServerTransport,
  sharedBytes,
  type Stop,
  type Timer,
  type Welcome,
} from '@lockstep/shared';
import type { EvaluationLine } from './arithmetic/evaluation.ts';
import { committedOf } from './arithmetic/lent-model.ts';
import { changeRates, lowerRates } from './arithmetic/lower-rates.ts';
import { type Model, savedModel } from './arithmetic/model.ts';
import { type CommittedRound, withoutMetrics } from './arithmetic/round.ts';
import { createTrainer, type Trainer, type TrainerOptions } from './arithmetic/trainer.ts';
import { advance, nextEvaluation } from './core/cursor.ts';
import type { Do, Effect, Event, Verdict } from './core/events.ts';
import { wouldSkip } from './core/nonfinite.ts';
import { type Start, State } from './core/state.ts';
import { nextDeadlineMs, step } from './core/step.ts';
import { joinableRounds } from './data/batches.ts';
import { type Driver, labelEvaluation, labelRound } from './driver.ts';
import { isSampled } from './trace-sampling.ts';
import {
  createEventBuffer,
  type EventBuffer,
  type TimedPart,
  type TrainingEvent,
} from './training-events.ts';
import { type BasePieces, createBasePieces } from './wire/base-pieces.ts';
import { createFetches, type Fetches } from './wire/fetches.ts';
import { eventOf, type InboundContext } from './wire/inbound.ts';
import { type FramedMessage, loanMessage, modelMessages, roundMessage } from './wire/loans.ts';
import { load, workMessage } from './wire/outbound.ts';
import { createReturns, type Returns } from './wire/returns.ts';
import { shareSamples } from './wire/shared-samples.ts';

export interface RuntimeOptions extends TrainerOptions {
  readonly start: Start;
  readonly driver?: Driver | undefined;
  readonly transport: ServerTransport;
  readonly carriers: Carriers;
  readonly threads?: OwnThreads | undefined;
  /** Receives all that happens in training. Must not throw, or make the run wait. */
  readonly emit: (event: TrainingEvent) => void;
  readonly giveUpCheckpoint?: (() => void) | undefined;
  readonly isLocal?: InboundContext['isLocal'];
  /** The free memory of this container or machine, where the kernel kills for a lack of it. */
  readonly freeBytes?: (() => number) | undefined;
  readonly participants?: ((workers: State['workers']) => void) | undefined;
  /** Whether to emit the events for the timeline of `--trace`. */
  readonly isTraced?: boolean | undefined;
  /** Gives the results that count for an evaluation, as `Callback.amendEvaluation` does. */
  readonly amend?: ((line: EvaluationLine) => EvaluationLine) | undefined;
  /** Says whether an evaluated step is the best so far, and whether the run ends with it. */
  readonly judge?: ((line: EvaluationLine) => Verdict) | undefined;
}

export interface Ending extends Omit<Do<'finish'>, 'do'> {
  /** The error that ended the run, if it was a bug of Lockstep. */
  readonly bug?: unknown;
}

/**
 * A coroutine. It yields undefined to pause until the next turn of the event loop, or a promise to
 * wait for.
 */
type Turns<T = void> = Generator<Promise<void> | undefined, T, undefined>;

/** How long the last messages of a run may take to leave, before its connections are closed. */
const lingerMs = 300;

/**
 * The bytes that one worker may have in the queue besides its answers: twice the largest answer
 * that is sent in one message (`fetches.ts`).
 */
const spareBacklogBytes = 128 * 2 ** 20;

/**
 * The effects that lead from an update of the weights to the next round. Workers wait for them, so
 * the round that has ended is reported afterwards.
 */
const beforeReporting: ReadonlySet<Effect['do']> = new Set(['complete-step', 'begin', 'assign']);

export class Runtime {
  /** Resolves when the run has ended here, and the last messages have left. */
  readonly ended: Promise<Ending>;
  readonly state: State;
  private readonly options: RuntimeOptions;
  private readonly events: EventBuffer;
  /** Whether the timeline shows the current step, so that workers are asked for timestamps. */
  private isSampled: boolean;
  private trainer: Trainer;
  /** The trainer of each variant of a pool, by its index. Other runs have one. */
  private readonly trainers: Trainer[];
  private readonly fetches: Fetches;
  private readonly returns: Returns;
  private readonly basePieces: BasePieces;
  /**
   * The queued events. A message is decoded only when its turn comes, so that it is validated
   * against the state that it will change.
   */
  private readonly queue: Chunked<Event | undefined>[] = [];
  private readonly backlog = createBacklog(() => this.backlogBytes());
  /** Workers that have exceeded their limit of queued bytes, and are about to be refused. */
  private readonly flooding = new Set<PeerId>();
  /** Set when the first worker of this host says HELLO. */
  private shared: { readonly samples: Welcome['samples'] } | undefined;
  private isBusy = false;
  /** The next `tick`, which is not after the core's earliest deadline. */
  private tick: { readonly atMs: number; readonly timer: Timer } | undefined;
  private end!: (ending: Ending) => void;
  /** How the run ends because of the first error in its work; undefined while there is none. */
  private failure: Ending | undefined;

  constructor(options: RuntimeOptions) {
    const { plan, start, transport, carriers, clock } = options;
    this.options = options;
    this.events = createEventBuffer(options.emit);
    this.isSampled = options.isTraced === true;
    this.state = new State(plan, start, clock.nowMs());
    this.trainer = createTrainer(options);
    this.trainers = [this.trainer];
    this.fetches = createFetches({
      send: (to, frames) => this.send(frames, to),
      release: (flat) => this.trainer.release(flat),
    });
    this.returns = createReturns({
      model: this.model,
      segments: (direction) => this.trainer.segments(direction),
    });
    this.basePieces = createBasePieces(plan.run.bases, (frames, to) => this.send(frames, to));
    this.ended = new Promise<Ending>((resolve) => (this.end = resolve)).then((ending) =>
      this.close(ending),
    );
    transport.serve({
      message: (peer, pieces) => this.receive(peer, pieces, 'inline'),
      down: (peer) => this.emit({ type: 'down', peer }),
      backlogBytes: () => this.backlogBytes(),
    });
    carriers.listen((peer, frames) => this.receive(peer, frames, 'shm'));
    // The log says at once which workers are missing.
    this.settle();
  }

  readonly model = (): Model | undefined => this.trainer.model();
  readonly stop = ({ reason, isPause }: Omit<Stop, 'code'>): void =>
    this.emit({ type: 'stop', reason, ...(isPause === undefined ? {} : { isPause }) });
  readonly spawnGaveUp = (failure: Failure): void =>
    this.emit({ type: 'spawn-gave-up', ...failure });

  /** Hands an event to the core. */
  emit(event: Event): void {
    this.take(ready(event));
  }

  private async close(ending: Ending): Promise<Ending> {
    const { transport, carriers, threads } = this.options;
    this.basePieces.close();
    await transport.close(lingerMs);
    carriers.close();
    await threads?.close();
    return this.failure ?? ending;
  }

  /**
   * The limit of one worker's queued bytes. It must allow for a leaving worker, which sends its
   * last answer in one piece, without being asked.
   */
  private backlogBytes(): number {
    const networks = this.trainers.flatMap((trainer) => [...(trainer.model()?.values() ?? [])]);
    return networks.reduce((sum, { weights }) => sum + 2 * weights.byteLength, spareBacklogBytes);
  }

  private receive(peer: PeerId, pieces: Pieces, carrier: CarrierName): void {
    this.moved(carrier, 'received', byteLengthOf(pieces));
    if (this.flooding.has(peer)) return;
    const leave = this.backlog.enter(peer, pieces);
    if (leave === undefined) this.flooding.add(peer);
    this.take(leave === undefined ? this.refuseFlood(peer) : this.read(peer, pieces, leave));
  }

  private *read(peer: PeerId, pieces: Pieces, leave: () => void): Chunked<Event | undefined> {
    const { carriers, driver, isLocal } = this.options;
    const { state, trainer, fetches, returns } = this;
    leave();
    return yield* eventOf(peer, pieces, {
      state,
      trainer,
      fetches,
      returns,
      carriers,
      isLocal,
      takeNext: (events) => void this.queue.unshift(...events.map(ready)),
      onToken: driver?.onToken,
      onProgress: driver?.onProgress,
      shared: (bytes) => this.moved('shm', 'received', bytes),
    });
  }

  private *refuseFlood(peer: PeerId): Chunked<Event> {
    this.flooding.delete(peer);
    return yield* ready({
      type: 'malformed',
      peer,
      code: 'refused',
      reason: 'The worker sent unrequested messages faster than the coordinator could read them.',
    });
  }

  private take(arrived: Chunked<Event | undefined>): void {
    this.queue.push(arrived);
    if (this.isBusy) return;
    this.isBusy = true;
    proceed(this.handleQueue(), this.options.clock, this.events.release);
  }

  private *handleQueue(): Turns {
    for (let next = this.queue.shift(); next !== undefined; next = this.queue.shift()) {
      let event = yield* this.orFailure(next);
      while (event !== undefined) event = yield* this.handle(event);
      this.events.release();
    }
    this.isBusy = false;
    this.settle();
  }

  /**
   * Passes an event to the core, and executes its effects. Returns the event that answers an
   * effect, if there is one.
   */
  private *handle(event: Event): Turns<Event | undefined> {
    const { clock, isTraced = false, start } = this.options;
    const nowMs = clock.nowMs();
    if (isTraced) this.events.emit({ do: 'trace-input', input: event, atMs: nowMs });
    let next: Event | undefined;
    for (const effect of step(this.state, event, nowMs)) {
      const startMs = clock.nowMs();
      next = (yield* this.orFailure(this.perform(effect))) ?? next;
      if (next?.type === 'effect-failed') return next;
      if (!isTraced) continue;
      if (effect.do === 'begin') this.isSampled = isSampled(effect, start.cursor.step);
      const times = { startMs, endMs: clock.nowMs(), isSampled: this.isSampled };
      this.events.emit({ do: 'trace-effect', effect, ...times });
    }
    return next && (yield* this.orFailure(this.withSamples(next)));
  }

  /**
   * Turns an error into the event that shuts the run down cleanly. If the run is already ending,
   * the remaining effects still execute.
   */
  private *orFailure(work: Turns<Event | undefined>): Turns<Event | undefined> {
    try {
      return yield* work;
    } catch (error) {
      this.failure ??= endingAfter(error);
      const { code, reason } = this.failure;
      return this.state.stage === 'ended' ? undefined : { type: 'effect-failed', code, reason };
    }
  }

  /**
   * Sets the timer for the core's next deadline, and emits the core's state: between
   * events.
   */
  private settle(): void {
    const { state, fetches, events } = this;
    const { carriers, participants } = this.options;
    this.tickBy(state.stage === 'ended' ? undefined : nextDeadlineMs(state));
    carriers.retain(state.workers);
    if (fetches.underWay.size > 0) fetches.retain(state.workers);
    this.returns.retain(state.workers);
    participants?.(state.workers);
    events.emit({ do: 'change-state', state });
  }

  /** Most events only postpone the deadline, and a tick that comes early does no harm. So its timer stays. */
  private tickBy(atMs: number | undefined): void {
    if (atMs !== undefined && this.tick !== undefined && this.tick.atMs <= atMs) return;
    this.tick?.timer.cancel();
    this.tick = undefined;
    if (atMs === undefined) return;
    const { clock } = this.options;
    const timer = clock.after(Math.max(1, atMs - clock.nowMs()), () => {
      this.tick = undefined;
      this.emit({ type: 'tick' });
    });
    this.tick = { atMs, timer };
  }

  /** Waits until the samples that the core needs after this event have been loaded. */
  private *withSamples(event: Event): Turns<Event> {
    const { cursor, evaluation, plan } = this.state;
    const { nowMs } = this.options.clock;
    const startMs = nowMs();
    if (event.type === 'tallied') {
      // Only the core's plan has the size of an evaluation that a program has requested.
      const reading = this.trainer.untilBatch(nextEvaluation(plan, evaluation!));
      if (reading !== undefined) yield* this.awaitSamples(reading);
    } else if (
      event.type === 'loan-ended' ||
      event.type === 'committed' ||
      (event.type === 'diverged' && wouldSkip(this.state))
    ) {
      const reading = this.trainer.until(
        event.type === 'loan-ended' ? cursor : advance(plan, cursor),
      );
      if (reading === undefined) return event;
      yield* this.awaitSamples(reading);
      this.spent('data', nowMs() - startMs);
    }
    return event;
  }

  /** Its events pass the buffer, which may be held during the whole wait. */
  private *awaitSamples(reading: Promise<void>): Turns {
    const { emit, clock } = this.options;
    emit({ do: 'await-samples', atMs: clock.nowMs() });
    yield reading;
    emit({ do: 'receive-samples', atMs: clock.nowMs() });
  }

  private *perform(effect: Effect): Turns<Event | undefined> {
    const { trainer, events } = this;
    const { carriers, giveUpCheckpoint } = this.options;
    if (!beforeReporting.has(effect.do)) events.release();
    switch (effect.do) {
      case 'commit':
        return yield* this.commit(effect);
      case 'tally':
        return this.tally(effect);
      case 'assign':
        yield* this.assign(effect);
        break;
      case 'welcome':
        yield* this.welcome(effect);
        break;
      case 'send':
        if (effect.message.type === 'refuse')
          events.emit({ do: 'refuse', code: effect.message.code });
        this.send(encode(effect.message), effect.message.peer);
        break;
      case 'lend':
      case 'send-model':
      case 'feed':
      case 'commit-lent':
      case 'take-back':
      case 'write-off':
        return yield* this.performInLoan(effect);
      case 'send-piece':
        this.basePieces.answer(effect.to, effect.read);
        break;
      case 'settle':
        carriers.settle(effect.peer, effect.carrier);
        break;
      case 'initialise':
        this.options.driver?.onSplit(effect.split ?? {});
        yield* trainer.initialise(effect.manifests as Manifests);
        break;
      case 'begin':
        trainer.begin(effect);
        events.emit(effect);
        break;
      case 'accept':
        yield* trainer.accept(effect);
        break;
      case 'checkpoint':
        events.emit({
          do: 'write-checkpoint',
          checkpoint: effect,
          networks: savedModel(trainer.model()!),
        });
        break;
      case 'idle':
        this.options.driver!.onIdle(trainer.model()!, (request) =>
          this.emit({ type: 'request', ...request }),
        );
        break;
      case 'select':
        this.select(effect);
        break;
      case 'deliver':
        this.options.driver!.generated(effect.generated as Float32Array);
        break;
      case 'report-replay':
        this.options.driver?.replayed(effect.replay);
        events.emit(effect);
        break;
      case 'give-up-checkpoint':
        giveUpCheckpoint?.();
        break;
      case 'finish':
        this.end(this.explained(effect));
        break;
      default:
        events.emit(effect);
    }
    return undefined;
  }

  private explained(end: Do<'finish'>): Ending {
    if (end.code !== 'diverged') return end;
    return { ...end, reason: `${end.reason} ${this.trainer.explain(end.replay)}` };
  }

  private select({ index, isNew }: Do<'select'>): void {
    const { recipe } = this.options.driver!.variant();
    if (isNew)
      this.trainers[index] = createTrainer({ ...this.options, recipe, restored: undefined });
    this.trainer = this.trainers[index]!;
  }

  private *welcome({ message, region: offered }: Do<'welcome'>): Chunked<void> {
    const { carriers, batches } = this.options;
    const region = carriers.greet(message.peer, offered);
    if (region !== undefined && batches.table !== undefined)
      this.shared ??= { samples: yield* shareSamples(batches.table, carriers) };
    const samples = region && this.shared?.samples;
    this.send(encode({ ...message, region, samples }), message.peer);
  }

  private *commit(effect: Do<'commit'>): Chunked<Event> {
    this.spent('checkpoint', effect.heldMs);
    const round = yield* this.trainer.commit(effect);
    if ('reason' in round) {
      const stats = withoutMetrics(round, this.state.unreported);
      return { type: 'diverged', reason: round.reason, stats };
    }
    this.events.hold();
    this.applied(effect.cursor.step, round);
    const isFirstStep = effect.cursor.step === this.state.startStep;
    const freeBytes = isFirstStep ? this.options.freeBytes?.() : undefined;
    return { type: 'committed', ...(freeBytes !== undefined && { freeBytes }) };
  }

  private applied(step: number, round: CommittedRound): void {
    const busy = [...this.state.workers.values()].filter(({ work }) => work !== undefined);
    const { driver } = this.options;
    this.events.emit({
      do: 'apply-round',
      round: labelRound(withoutMetrics(round, this.state.unreported), driver?.suffix()),
      busy: busy.map(({ name }) => name),
    });
    driver?.trained(step, round);
  }

  private tally(effect: Do<'tally'>): Event {
    const { events } = this;
    const { recipe, plan, amend, judge, driver } = this.options;
    const computed = this.trainer.tally(effect);
    if (computed === undefined || driver?.evaluated(computed) === false) return { type: 'tallied' };
    const line = amend?.(computed) ?? computed;
    events.emit({ do: 'complete-evaluation', line: labelEvaluation(line, driver?.suffix()) });
    const { sentences, refusal } = lowerRates(this.trainer.model()!, recipe, plan.run, line);
    for (const reason of sentences)
      events.emit({ do: 'record', entry: { event: 'rate-lowered', reason, step: line.step } });
    return { type: 'tallied', ...judge?.(line), ...(refusal === undefined ? {} : { refusal }) };
  }

  private *assign(effect: Do<'assign'>): Chunked<void> {
    const { plan, carriers, threads, clock } = this.options;
    const startMs = clock.nowMs();
    const { flats, ...described } = yield* load(effect, this.trainer, plan.run, threads);
    const loadedMs = clock.nowMs();
    const { payload, frames } = yield* carriers.of(effect.to).pack(flats);
    this.moved('shm', 'sent', sharedBytes(payload));
    const message = encode(
      workMessage(effect, plan, { ...described, payload }, this.isSampled),
      frames,
    );
    const framedMs = clock.nowMs();
    this.sending(framedMs);
    if (effect.isHandedOut && carriers.post(effect.to, message))
      this.moved('shm', 'sent', byteLengthOf(message));
    else this.send(message, effect.to);
    this.spent('data', loadedMs - startMs);
    this.spent('serialise', framedMs - loadedMs);
    this.spent('send', clock.nowMs() - framedMs);
  }

  /**
   * Hands out rounds of a loan: the first of the effect, and those after it whose samples have been
   * read already. This overlaps with the members' work, so it does not count toward a round's time.
   */
  private *feed(effect: Do<'feed'>): Turns<Event> {
    const { plan, batches, carriers, clock } = this.options;
    const { cursor, shares } = effect;
    const withSamples = shares.every(({ hasData }) => hasData) ? [] : effect.ahead;
    const reading = batches.until(cursor, withSamples.length);
    if (reading !== undefined) yield* this.awaitSamples(reading);
    const ahead = withSamples.length === 0 ? effect.ahead : joinableRounds(batches, withSamples);
    this.sending(clock.nowMs());
    for (const share of shares) {
      const parts = {
        plan,
        trainer: this.trainer,
        carrier: carriers.of(share.to),
        timed: this.isSampled,
      };
      this.sendFramed(yield* roundMessage({ ...effect, ahead }, share, parts), share.to);
    }
    return { type: 'fed', round: cursor.round, last: ahead.at(-1) ?? cursor };
  }

  private *performInLoan(
    effect: Do<'lend' | 'send-model' | 'feed' | 'commit-lent' | 'take-back' | 'write-off'>,
  ): Turns<Event | undefined> {
    const { trainer, events } = this;
    const { plan, carriers } = this.options;
    switch (effect.do) {
      case 'lend':
        changeRates(trainer.model()!, plan, this.state.cursor.step);
        this.send(loanMessage(effect, plan, trainer.model()!), effect.to);
        break;
      case 'send-model': {
        const model = trainer.model()!;
        const segments = trainer.segments('lend');
        const messages = yield* modelMessages(
          effect,
          plan,
          model,
          segments,
          carriers.of(effect.to),
        );
        for (const framed of messages) this.sendFramed(framed, effect.to);
        break;
      }
      case 'feed':
        return yield* this.feed(effect);
      case 'commit-lent':
        this.commitLent(effect);
        break;
      case 'take-back':
        yield* trainer.takeBack(effect);
        return { type: 'loan-ended' };
      case 'write-off':
        events.emit(effect);
        return { type: 'loan-ended' };
    }
    return undefined;
  }

  private commitLent({ cursor, reports }: Do<'commit-lent'>): void {
    // The time in which even the busiest member was idle counts as waiting for data.
    this.spent('data', 1000 * Math.min(...reports.map(({ seconds }) => seconds.idle)));
    this.events.emit({
      do: 'exchange-bytes',
      bytes: Math.max(...reports.map(({ sentBytes }) => sentBytes)),
    });
    this.applied(cursor.step, committedOf(this.options.plan.phases[cursor.phase]!.name, reports));
  }

  private sendFramed({ frames, sharedBytes }: FramedMessage, to: PeerId): void {
    this.moved('shm', 'sent', sharedBytes);
    this.send(frames, to);
  }

  private send(frames: Frames, to: PeerId): void {
    this.moved('inline', 'sent', byteLengthOf(frames));
    this.options.transport.send(to, frames);
  }

  private sending(atMs: number): void {
    if (this.isSampled) this.events.emit({ do: 'trace-send', atMs });
  }

  private spent(part: TimedPart, ms: number): void {
    this.events.emit({ do: 'spend-time', part, seconds: ms / 1000 });
  }

  private moved(carrier: CarrierName, direction: 'sent' | 'received', bytes: number): void {
    this.events.emit({ do: 'move-bytes', carrier, direction, bytes });
  }
}

/**
 * Runs a generator to its end, with a pause wherever it yields. Without a `yield`, all its work is
 * done when this returns. `pausing` is called before each pause.
 */
function proceed(
  work: Turns,
  clock: Clock,
  pausing: () => void,
  resume: () => IteratorResult<Promise<void> | undefined, void> = () => work.next(),
): void {
  const { done, value } = resume();
  if (done === true) return;
  pausing();
  if (value === undefined) clock.after(0, () => proceed(work, clock, pausing));
  else
    value.then(
      () => proceed(work, clock, pausing),
      (error: unknown) => proceed(work, clock, pausing, () => work.throw(error)),
    );
}

function endingAfter(error: unknown): Ending {
  const known = error instanceof LockstepError ? error : memoryError(error);
  if (known !== undefined) return { outcome: 'failed', code: known.code, reason: known.message };
  return {
    outcome: 'failed',
    reason: error instanceof Error ? error.message : String(error),
    bug: error,
  };
}
