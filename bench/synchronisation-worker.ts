/** A worker's side of `synchronisation.ts`: takes weights, answers with a gradient at once. */
import {
  atOnce,
  type Carrier,
  type ClientEvents,
  type ClientKeys,
  connect,
  connectWithKey,
  copyWithChecksum,
  free,
  createRegion,
  createSendMemory,
  carrierBetween,
  decode,
  encode,
  inlineCarrier,
  openRegion,
  version,
} from '@lockstep/shared';
import type { Chunked, Pieces, Result, ToWorker, Welcome, Work } from '@lockstep/shared';
import { toWorker } from '@lockstep/shared';
import { carrierNamed } from './carriers.ts';
import { workerValue } from './synchronisation-value.ts';

function main(
  carrierName: string,
  endpoint: string,
  elements: number,
  keys: ClientKeys | undefined,
  peer: string,
): void {
  const own = carrierNamed(carrierName).carrier === 'shm' ? createRegion() : undefined;
  let carrier: Carrier = inlineCarrier;
  const gradient = new Float32Array(elements).fill(workerValue);
  const memory = createSendMemory();
  const events: ClientEvents = {
    up: () => {
      const identity = {
        peer,
        name: peer,
        host: 'here',
        machine: 'here',
        pid: process.pid,
        startedMs: 0,
        version,
        backend: 'none',
        device: 'none',
      };
      transport.send(
        encode({ type: 'hello', ...identity, ...(own === undefined ? {} : { region: own.offer }) }),
      );
    },
    down: () => {
      throw new Error('the coordinator is gone');
    },
    message: (frames) => {
      const decoded = decode<ToWorker>(toWorker, frames);
      if (!decoded.ok) throw new Error(decoded.reason);
      const { message } = decoded;
      if (message.type === 'welcome') return join(message);
      if (message.type === 'work') return answer(message, decoded.frames);
      throw new Error(`unexpected message: ${message.type}`);
    },
  };
  const transport =
    keys === undefined
      ? connect(endpoint, peer, events)
      : connectWithKey(endpoint, peer, events, keys);

  function join({ runId, term, round, region }: Welcome): void {
    const theirs = region === undefined ? undefined : openRegion(region);
    if (own !== undefined && theirs !== undefined) carrier = carrierBetween(own, theirs);
    transport.send(
      encode({
        type: 'ready',
        runId,
        term,
        peer,
        round,
        manifests: {},
        fingerprint: '0'.repeat(64),
        carrier: carrier.name,
      }),
    );
  }

  function answer(
    { runId, term, round, workId, shards, payload: sent }: Work,
    frames: readonly Pieces[],
  ): void {
    const flats = atOnce(carrier.unpack(sent, frames));
    const weights = flats === 'damaged' ? undefined : flats?.[0];
    // Looks at both ends of the weights, so that bytes that were not delivered are noticed.
    const isWhole =
      weights?.length === elements &&
      weights[0] === weights.at(-1) &&
      weights[0]! > 0 &&
      weights[0]! % workerValue === 0;
    if (!isWhole) throw new Error('the weights that arrived are wrong');
    free(weights);
    const snapshot = function* (): Chunked<Float32Array> {
      const copy = memory.take(elements, String(round));
      yield* copyWithChecksum(copy, gradient);
      return copy;
    };
    const { payload, frames: packed } = atOnce(
      carrier.pack([{ key: 'gradient', version: round, live: gradient, snapshot }]),
    );
    const fence = { runId, term, peer, round };
    const nodes = shards.map((shard) => ({ level: 0, index: shard }));
    const outcomes = shards.map((shard) => ({ shard, loss: 0, metrics: {} }));
    const result: Result = {
      type: 'result',
      ...fence,
      workId,
      task: 'gradient',
      nodes,
      outcomes,
      computeSeconds: 0,
      payload,
    };
    transport.send(encode(result, packed));
  }
}

process.once('disconnect', () => process.exit(0));
const [carrierName, endpoint, elements, keys, peer] = process.argv.slice(2);
main(
  carrierName!,
  endpoint!,
  Number(elements),
  (JSON.parse(keys!) as ClientKeys | null) ?? undefined,
  peer!,
);
