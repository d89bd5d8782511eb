/**
 * Exchanges between the workers of a mesh: every member sends one message to every other, and waits for one from each (MPI's all-to-all), for
 * each segment of their slices. Several exchanges may be in progress.
 */
import {
  type Clock,
  createSendMemory,
  encode,
  type Exchange,
  type Fence,
  type FlatMemory,
  type Frames,
  inlineCarrier,
  inTurns,
  lengthsOf,
  notRounded,
  type Parts,
  type PeerId,
  type Rounded,
  type TreeNode,
} from '@lockstep/shared';
import type { MeshListener } from './listener.ts';
import { type Arrived, createInbox, type Expected, MissingSlices, type SegmentId } from './inbox.ts';
import { createLinks, type Links } from './links.ts';

/** Slices of arrays: sums of gradients, one for each node of the summation tree, or weights, one for each network. */
export interface SlicesOf {
  readonly nodes: readonly TreeNode[];
  readonly flats: readonly Float32Array[];
  /** The part of each array that is rounded, as far as the array reaches. Default: none. */
  readonly rounded?: Rounded;
}

/** An exchange between workers, as a WORK asks for it. */
export interface ExchangeOrder {
  readonly fence: Fence;
  readonly exchange: Exchange;
}

export interface ExchangeOptions extends ExchangeOrder {
  readonly segment: number;
  /** This worker's slices are not sent before this resolves, or all other members have sent theirs. */
  readonly sendAfter?: Promise<unknown> | undefined;
  /** The slices that this worker sends to a member, itself included. The arrays must not change until the next exchange. */
  readonly slicesFor: (member: number) => SlicesOf;
  /** Whether the slices that a member sent have the expected nodes and lengths. */
  readonly fits: (sent: Sent, member: number) => boolean;
  /** Memory for the slices of a member. Default: new memory. */
  readonly memoryFor?: (member: number) => FlatMemory;
}

/** Nodes of the summation tree in a message, and the lengths of its arrays. */
interface Sent {
  readonly nodes: readonly TreeNode[];
  readonly lengths: readonly number[];
}

/** How long to try to connect to another worker. One that cannot be reached by then is behind a firewall, or its host is gone. */
const connectTimeoutMs = 10_000;

/** Most slices of one exchange whose memory is used again. */
const maximumSlices = 256;

export type Mesh = ReturnType<typeof createMesh>;

export function createMesh(own: PeerId, listener: MeshListener, clock: Clock) {
  const links = createLinks(listener.connect);
  const inbox = createInbox(listener.server);
  const pause = (goOn: () => void): void => void clock.after(0, goOn);
  // A new exchange of weights, or of gradients, means that the slices of the last such one are no longer needed.
  const [passedOn, gradients] = [createSendMemory(maximumSlices), createSendMemory(maximumSlices)];
  return {
    contact: listener.contact,
    /** Sends slices to all other members, and resolves with those of each member, in the members' order. Rejects with `MissingSlices`. */
    async exchange(options: ExchangeOptions): Promise<SlicesOf[]> {
      const { fence, exchange: order, segment, sendAfter, slicesFor, fits, memoryFor } = options;
      const { id, members, timeoutMs } = order;
      const others = members.filter(({ peer }) => peer !== own);
      listener.admit(others);
      links.seekOnly(others);
      const segmentId = { runId: fence.runId, term: fence.term, exchange: id, segment };
      const peers = others.map(({ peer }) => peer);
      const expected = inbox.expect(segmentId, peers);
      const endWait = limitWait(expected, timeoutMs, links, clock);
      try {
        await Promise.race([sendAfter, expected.messages]);
        const messageWith = createWriter({ ...fence, peer: own, ...segmentId }, pause, (nodes) =>
          nodes.length === 0 ? passedOn : gradients,
        );
        // Each member begins with its right neighbour: if all began with the same one, its link would be full and the others idle.
        const place = members.findIndex(({ peer }) => peer === own);
        for (let distance = 1; distance < members.length; distance += 1) {
          const index = (place + distance) % members.length;
          links.send(members[index]!, id, await messageWith(slicesFor(index)));
        }
        const arrived = await expected.messages;
        const received: SlicesOf[] = [];
        for (const [index, { peer }] of members.entries()) {
          const isFitting = (sent: Sent): boolean => fits(sent, index);
          const each =
            peer === own
              ? ownSlices(slicesFor(index), isFitting)
              : await inTurns(unpack(arrived.get(peer)!, memoryFor?.(index), isFitting), pause);
          if (each === undefined) throw new MissingSlices([peer]);
          received.push(each);
        }
        return received;
      } finally {
        endWait();
      }
    },
    /** Resolves with the slices of weights that the coordinator has sent to be passed on. Rejects with `MissingSlices`. */
    async own({ fence: { runId, term }, exchange: { id }, segment }: ExchangeOrder & { readonly segment: number }): Promise<SlicesOf> {
      const { messages } = inbox.expect({ runId, term, exchange: id, segment }, [own]);
      const memory: FlatMemory = { take: (length) => passedOn.take(length, String(id)), give() {} };
      const slices = await inTurns(unpack((await messages).get(own)!, memory), pause);
      if (slices === undefined) throw new MissingSlices('damaged');
      return slices;
    },
    /** Takes slices of weights from the coordinator, for `own`. */
    take: (slices: Arrived): void => inbox.take(own, slices),
    /** Ends every exchange in progress with an error. */
    abandon: inbox.abandon,
    async close(): Promise<void> {
      inbox.abandon();
      await links.close();
      await listener.server.close(0);
    },
  };
}

/** Ends a wait for other workers' slices with an error if they do not come in time. Returns a function that ends the wait. */
function limitWait({ absent, fail }: Expected, timeoutMs: number, links: Links, clock: Clock): () => void {
  const failFor = (peers: readonly PeerId[]): void => void (peers.length > 0 && fail(peers));
  const timers = [
    clock.after(Math.min(connectTimeoutMs, timeoutMs), () => failFor(absent().filter((peer) => !links.reaches(peer)))),
    clock.after(timeoutMs, () => failFor(absent())),
  ];
  return () => {
    timers.forEach((timer) => timer.cancel());
    fail([]);
  };
}

type SendMemory = ReturnType<typeof createSendMemory>;

/** Creates the function that packs slices into messages. Slices that several members get, as weights are, are packed once. */
function createWriter(
  header: Fence & SegmentId,
  pause: (goOn: () => void) => void,
  memoryOf: (nodes: SlicesOf['nodes']) => SendMemory,
): (slices: SlicesOf) => Promise<Frames> {
  let last: { readonly slices: SlicesOf; readonly frames: Frames } | undefined;
  return async (slices) => {
    if (last?.slices !== slices) last = { slices, frames: await inTurns(pack(slices, header, memoryOf(slices.nodes)), pause) };
    return last.frames;
  };
}

function* pack({ nodes, flats, rounded = notRounded }: SlicesOf, header: Fence & SegmentId, memory: SendMemory): Parts<Frames> {
  const allocate = (length: number): Float32Array => memory.take(length, String(header.exchange));
  const keyed = flats.map((flat, index) => ({
    key: String(index),
    version: 0,
    rounded: { ...rounded, count: Math.min(rounded.count, flat.length) },
    live: flat,
    allocate,
  }));
  const { payload, frames } = yield* inlineCarrier.pack(keyed);
  return encode({ type: 'slices', ...header, nodes, payload }, frames);
}

function ownSlices(slices: SlicesOf, fits: (sent: Sent) => boolean): SlicesOf | undefined {
  return fits({ nodes: slices.nodes, lengths: slices.flats.map(({ length }) => length) }) ? slices : undefined;
}

/** Reads the slices in a message. Undefined if they do not fit, or were damaged on their way. */
function* unpack(
  { message, frames }: Arrived,
  memory?: FlatMemory,
  fits: (sent: Sent) => boolean = () => true,
): Parts<SlicesOf | undefined> {
  const { nodes, payload } = message;
  if (!fits({ nodes, lengths: lengthsOf(payload) })) return undefined;
  const flats = yield* inlineCarrier.unpack(payload, frames, memory);
  const [rounded = notRounded] = ((payload.carrier === 'inline' && payload.rounded) || []).toSorted((a, b) => b.count - a.count);
  return flats === undefined || flats === 'damaged' ? undefined : { nodes, flats, rounded };
}
