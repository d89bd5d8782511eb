/**
 * LOAN and ROUND messages: the core's decisions in a loan, and the tensors that members need for
 * them.
 */
import {
  type Carrier,
  encode,
  type Frames,
  type KeyedFlat,
  oneThread,
  type Chunked,
  sharedBytes,
  type Threads,
} from '@lockstep/shared';
import type { Model } from '../arithmetic/model.ts';
import { weightsToSend } from '../arithmetic/sent-weights.ts';
import type { Trainer } from '../arithmetic/trainer.ts';
import type { Do } from '../core/events.ts';
import { roundsAhead } from '../core/loan.ts';
import type { Plan } from '../core/plan.ts';
import { asFlat, copied } from './outbound.ts';

export interface Framed {
  readonly frames: Frames;
  /** Bytes of tensors that stay in shared memory. */
  readonly sharedBytes: number;
}

export function* loanMessage(
  effect: Do<'lend'>,
  plan: Plan,
  model: Model,
  carrier: Carrier,
  threads: Threads = oneThread,
): Chunked<Framed> {
  const { to: peer, round, sendsModel, message } = effect;
  const flats: KeyedFlat[] = [];
  const networks = [...model.values()].map((network) => {
    const { name, weights, optimizer, state } = network;
    const { slots, scalars } = optimizer.state();
    const version = effect.versions[name]!;
    flats.push(
      // Versions of WORKs count in twos where `--wire` rounds weights, and both share this array's
      // place in shared memory.
      {
        key: name,
        version: -1 - version,
        live: weights,
        snapshot: () => weightsToSend(network, threads),
      },
      ...Object.entries(slots).map(([slot, flat]) =>
        copied(`slot ${slot} of ${name}`, version, flat),
      ),
      ...(state === undefined ? [] : [copied(`lent state of ${name}`, version, state)]),
    );
    return { name, optimizer: optimizer.spec, slots: Object.keys(slots), scalars };
  });
  const { payload, frames } = yield* carrier.pack(sendsModel ? flats : []);
  const { runId, term } = plan;
  const header = { type: 'loan', runId, term, peer, round, ...message, networks, payload } as const;
  return { frames: encode(header, frames), sharedBytes: sharedBytes(payload) };
}

/** The ROUND for one member. `timed`: whether it is to say when it did what. */
export function* roundMessage(
  { loan, cursor, isMeasured }: Do<'feed'>,
  { to: peer, seat, shards, hasData }: Do<'feed'>['shares'][number],
  {
    plan,
    trainer,
    carrier,
    timed,
  }: {
    readonly plan: Plan;
    readonly trainer: Trainer;
    readonly carrier: Carrier;
    readonly timed: boolean;
  },
): Chunked<Framed> {
  const { round, step, phase, samplePosition } = cursor;
  const samples = trainer.samplesAt(cursor, hasData ? [] : shards);
  // A place in shared memory for each round that may be under way. A round that is handed out again
  // may have other shards.
  const flat = copied(`samples ${round % roundsAhead} of seat ${seat}`, NaN, asFlat(samples));
  const { payload, frames } = yield* carrier.pack(samples.length === 0 ? [] : [flat]);
  const header = {
    ...({
      type: 'round',
      runId: plan.runId,
      term: plan.term,
      peer,
      round,
      loan,
      step,
      phase,
      shards,
      payload,
    } as const),
    updates: plan.phases[phase]!.updates,
    sampleBytes: samples.length,
    samplePosition: hasData ? samplePosition : undefined,
    isMeasured: isMeasured || undefined,
    timed: timed || undefined,
  };
  return { frames: encode(header, frames), sharedBytes: sharedBytes(payload) };
}
