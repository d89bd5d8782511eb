/**
 * Chooses the carrier between two processes, and manages the coordinator's side: one region of
 * shared memory that all workers read, and a reader and a mailbox for each worker's region.
 */
import { type Chunked, ready } from '../../numbers/chunked.ts';
import type { Frames, PeerId } from '../transport/transport.ts';
import type { Carrier } from './carrier.ts';
import { inlineCarrier } from './inline.ts';
import { type Mailbox, openMailbox } from './mailbox.ts';
import type { CarrierChoice, CarrierName, SharedSlot } from './payload.ts';
import {
  createRegion,
  openRegion,
  type RegionOffer,
  type RegionReader,
  type RegionWriter,
  type SharedFlat,
} from './shared-memory.ts';

/**
 * Chooses how tensors travel between two processes: through shared memory if each can open the
 * other's, else in messages. Both sides choose the same. `own`: this process's memory; `peers`: the
 * other's.
 */
export function carrierBetween(
  own: RegionWriter | undefined,
  peers: RegionReader | undefined,
): Carrier {
  if (own === undefined || peers === undefined) return inlineCarrier;
  return {
    name: 'shm',
    *pack(flats) {
      const slots = [];
      for (const { key, version, live, room } of flats) {
        const slot = yield* own.put(key, version, live, room);
        if (slot === undefined) return yield* inlineCarrier.pack(flats);
        slots.push({ offset: slot.offset, sequence: slot.sequence, length: live.length });
      }
      return { payload: { carrier: 'shm', slots }, frames: [] };
    },
    *unpack(payload, frames, memory) {
      if (payload.carrier !== 'shm') return yield* inlineCarrier.unpack(payload, frames, memory);
      const flats = payload.slots.map((slot) => peers.take(slot, slot.length, memory?.take));
      return flats.every((flat) => flat !== undefined) ? flats : undefined;
    },
  };
}

/** What the coordinator has opened of one worker's shared memory. */
interface Link {
  /** Names the worker's region. */
  readonly token: string;
  readonly reader: RegionReader;
  readonly mailbox: Mailbox | undefined;
  /** The coordinator's own offer to this worker. */
  readonly answer: RegionOffer;
  carrier: Carrier;
}

export type Carriers = ReturnType<typeof createCarriers>;

/**
 * Creates the coordinator's means to exchange tensors with each worker, through shared memory where
 * possible. With `inline`, no memory is shared.
 */
export function createCarriers(choice: CarrierChoice) {
  const own = choice === 'inline' ? undefined : createRegion();
  const links = new Map<PeerId, Link>();
  let receive: ((peer: PeerId, frames: Frames) => void) | undefined;
  const forget = (peer: PeerId): void => {
    links.get(peer)?.mailbox?.close();
    links.get(peer)?.reader.close();
    links.delete(peer);
  };
  const link = (peer: PeerId, offer: RegionOffer): Link | undefined => {
    // Opened for writing, since gradients are summed in place.
    const reader = openRegion(offer, 'write');
    if (reader === undefined) return undefined;
    const mailbox = openMailbox(reader.mailbox(), 'coordinator', (frames) =>
      receive?.(peer, frames),
    );
    const doorbell = mailbox?.connect(offer) === true ? { doorbell: mailbox.doorbell } : {};
    const answer = { ...own!.offer, ...doorbell };
    links.set(peer, { token: offer.token, reader, mailbox, answer, carrier: inlineCarrier });
    return links.get(peer);
  };
  return {
    /**
     * Reserves shared memory for an array that is changed in place and sent again and again.
     * Undefined if memory is not shared.
     */
    share: (key: string, length: number): Chunked<SharedFlat | undefined> =>
      own?.reserve(key, length) ?? ready(undefined),
    /**
     * Has `fill` write an array into shared memory, where it stays as it is for all workers.
     * Returns its place; undefined if memory is not shared, or ran out.
     */
    *publish(
      key: string,
      length: number,
      fill: (flat: Float32Array) => Chunked<void>,
    ): Chunked<SharedSlot | undefined> {
      const shared = own && (yield* own.reserve(key, length));
      if (shared === undefined) return undefined;
      yield* fill(shared.flat);
      const slot = yield* own!.put(key, 0, shared.flat);
      return slot && { offset: slot.offset, sequence: slot.sequence, length };
    },
    /** Has `received` called with each message that a worker puts into its mailbox. */
    listen: (received: (peer: PeerId, frames: Frames) => void): void => void (receive = received),
    /** Puts a message into a worker's mailbox. False if it has to go over ZeroMQ. */
    post: (peer: PeerId, frames: Frames): boolean =>
      links.get(peer)?.mailbox?.post(frames) === true,
    /**
     * Opens the shared memory that a worker offers in its HELLO. Returns the coordinator's own
     * offer for WELCOME: undefined unless that worked.
     */
    greet(peer: PeerId, offer: RegionOffer | undefined): RegionOffer | undefined {
      const known = links.get(peer);
      // Repeat the same offer for a repeated HELLO, since the worker's READY refers to the first.
      if (known !== undefined && known.token === offer?.token) return known.answer;
      forget(peer);
      return own && offer && link(peer, offer)?.answer;
    },
    /**
     * Decides, at a worker's READY, how tensors travel between it and the coordinator: through
     * shared memory if the worker could open the coordinator's, too.
     */
    settle(peer: PeerId, chosen: CarrierName): void {
      const known = links.get(peer);
      if (known !== undefined)
        known.carrier = chosen === 'shm' ? carrierBetween(own, known.reader) : inlineCarrier;
    },
    of: (peer: PeerId): Carrier => links.get(peer)?.carrier ?? inlineCarrier,
    /** Closes the shared memory of workers that are no longer `present`. */
    retain(present: { has(peer: PeerId): boolean }): void {
      for (const peer of links.keys()) if (!present.has(peer)) forget(peer);
    },
    close(): void {
      for (const peer of links.keys()) forget(peer);
      own?.close();
    },
  };
}
