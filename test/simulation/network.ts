/**
 * The memory transport as a bad network: late, silent, damaging, repeating itself. Cutting is the
 * transport's own.
 */
import {
  type ClientEvents,
  type ClientTransport,
  type Clock,
  decode,
  type Frames,
  type PeerId,
  type ServerEvents,
  type ServerTransport,
  slices,
  toCoordinator,
  toWorker,
} from '@lockstep/shared';
import { createMemoryNetwork, type MemoryNetwork } from './memory-transport.ts';
import type { MeshListener } from '../../packages/worker/src/mesh/listener.ts';
import type { Process } from './clock.ts';
import type { Random } from './random.ts';
import type { Trace } from './trace.ts';

/**
 * The connection between the coordinator and one worker's slot, whatever process is there, with
 * its faults.
 */
export interface Link {
  /** Whether messages of other workers are lost. */
  hasFirewall?: boolean;
  /** Directions in which messages are lost, without anybody being told. */
  silent: 'neither way' | 'to the worker' | 'to the coordinator' | 'both ways';
  /** Chance in percent that a bit of a message's tensors flips. */
  damagePercent: number;
  /** Longest delay of a message to the worker. */
  delayMs: number;
  /** Time for which a segment of the model keeps the link busy. Default: none. */
  segmentMs?: number;
  /** Chance in percent that one of the last messages is sent once more. */
  repeatPercent: number;
}

export interface SimulatedNetwork extends Pick<MemoryNetwork, 'cut'> {
  /** Longest delay of a message to the coordinator. */
  delayMs: number;
  listen(process: Process): Promise<ServerTransport>;
  /**
   * Breaks all connections as if the coordinator's process were gone: what is under way is lost,
   * and workers learn of it.
   */
  crash(): void;
  connect(process: Process, peer: PeerId, link: Link, events: ClientEvents): ClientTransport;
  /** Opens the address at which a worker of a mesh listens for the others. */
  openListener(process: Process, link: Link): Promise<MeshListener>;
}

/** Only a name: no socket is opened. */
export const endpoint = 'tcp://127.0.0.1:5555';
export const usualDelayMs = 2;
/**
 * Size of the pieces that messages travel in. A WORK with weights takes several, so that
 * connections break in the middle of one.
 */
const pieceBytes = 256;
/** Number of each sender's last messages that may come once more. */
const remembered = 12;
/**
 * Longest time until a message is repeated: its receiver may have answered meanwhile, and wait for
 * what comes next.
 */
const repeatDelayMs = 200;

export function createSimulatedNetwork(random: Random, trace: Trace): SimulatedNetwork {
  const network = createMemoryNetwork(pieceBytes);
  const links = new Map<PeerId, Link>();
  const listeners = new Map<
    PeerId,
    { readonly process: Process; readonly server: ServerTransport }
  >();
  let server: ServerTransport | undefined;
  const linkOf = (peer: PeerId): Link | undefined => links.get(peer.replace(/, replaced \d+$/, ''));
  const late = ({ clock }: Process, delayMs: () => number): Clock => ({
    nowMs: clock.nowMs,
    after: (afterMs, callback) => clock.after(afterMs + random.below(delayMs() + 1), callback),
  });
  /** Wraps a function that sends messages: now and then it repeats an earlier one. */
  const repeating = (
    { clock }: Process,
    send: (frames: Frames) => void,
  ): ((link: Link | undefined, frames: Frames) => void) => {
    const recent: Frames[] = [];
    return (link, frames) => {
      recent.push(frames.map((frame) => new Uint8Array(frame)));
      if (recent.length > remembered) recent.shift();
      send(frames);
      if (link === undefined || !random.chance(link.repeatPercent)) return;
      const again = random.pick(recent);
      clock.after(random.below(repeatDelayMs), () => send(again));
    };
  };

  /**
   * Flips bits in a message's tensors, whose frames come last. The message is the receiver's own
   * copy.
   */
  const damaging = (link: Link | undefined, first: number, frames: Frames): void => {
    const tensors = frames.slice(first).filter(({ length }) => length > 0);
    if (link === undefined || tensors.length === 0 || !random.chance(link.damagePercent)) return;
    const frame = random.pick(tensors);
    frame[random.below(frame.length)]! ^= 1 << random.below(8);
    trace.note('a bit flips in the next message');
  };

  const overhearing = (events: ServerEvents): ServerEvents => ({
    message(peer, frames) {
      if (isSilent(linkOf(peer), 'to the coordinator')) return;
      // After the header and the outcomes of a RESULT.
      damaging(linkOf(peer), 2, frames);
      trace.note(() => `${peer} -> coordinator: ${describe(toCoordinator, frames)}`, frames[0]!);
      events.message(peer, frames);
    },
    down(peer) {
      trace.note(`the coordinator is told that ${peer} is down`);
      events.down(peer);
    },
  });

  const simulated: SimulatedNetwork = {
    delayMs: usualDelayMs,
    cut(peer) {
      // Both ends may notice.
      network.cut(peer);
      network.cut(peer);
      const listener = listeners.get(peer);
      if (listener?.process.isAlive() === false) void listener.server.close(0);
    },
    crash() {
      for (const peer of links.keys()) network.cut(peer);
      void server?.close(0);
    },
    async listen(process) {
      const senders = new Map<PeerId, ReturnType<typeof repeating>>();
      const clock = late(process, () => simulated.delayMs);
      const inner = await network.listen(endpoint, clock);
      server = inner;
      return {
        ...inner,
        serve: (events) => inner.serve(overhearing(events)),
        send(peer, frames) {
          const link = links.get(peer);
          if (isSilent(link, 'to the worker')) return;
          const sender =
            senders.get(peer) ??
            repeating(
              process,
              narrowing(process, link, (again) => inner.send(peer, again)),
            );
          senders.set(peer, sender);
          sender(link, frames);
        },
      };
    },
    connect(process, peer, link, events) {
      links.set(peer, link);
      const heard: ClientEvents = {
        up() {
          trace.note(`${peer} is connected`);
          events.up();
        },
        message(frames) {
          if (isSilent(link, 'to the worker')) return;
          // The frames of a WELCOME hold settings, and no tensors.
          if (link.damagePercent > 0 && !describe(toWorker, frames).startsWith('WELCOME'))
            damaging(link, 1, frames);
          trace.note(() => `coordinator -> ${peer}: ${describe(toWorker, frames)}`, frames[0]!);
          events.message(frames);
        },
        down() {
          trace.note(`${peer} is told that its connection is down`);
          events.down();
        },
      };
      const inner = network.connect(
        endpoint,
        peer,
        heard,
        late(process, () => link.delayMs),
      );
      const send = repeating(process, narrowing(process, link, inner.send));
      return {
        ...inner,
        send(frames) {
          if (!isSilent(link, 'to the coordinator')) send(link, frames);
        },
      };
    },
    async openListener(process, link) {
      const clock = late(process, () => link.delayMs);
      const address = `memory://${process.name}`;
      const server = await network.listen(address, clock);
      listeners.set(process.name, { process, server });
      const heard = (events: ServerEvents): ServerEvents => ({
        ...events,
        message(peer, frames) {
          if (isSilent(link, 'to the worker') || link.hasFirewall === true) return;
          damaging(link, 2, frames);
          trace.note(() => `${peer} -> ${process.name}: ${describe(slices, frames)}`, frames[0]!);
          events.message(peer, frames);
        },
      });
      return {
        contact: { address },
        server: { ...server, serve: (events) => server.serve(heard(events)) },
        admit() {},
        addressOf: (contact) => contact.address,
        hasMoved: async () => false,
        knock: (contact, events) =>
          network.connect(contact.address, `${process.name} knocks`, events, clock),
        connect(contact, events) {
          const inner = network.connect(contact.address, process.name, events, clock);
          const send = repeating(process, inner.send);
          return {
            ...inner,
            send: (frames) => void (isSilent(link, 'to the coordinator') || send(link, frames)),
          };
        },
      };
    },
  };
  return simulated;
}

/** Wraps a function that sends messages: on a narrow link, they queue up behind the model's. */
function narrowing(
  { clock }: Process,
  link: Link | undefined,
  send: (frames: Frames) => void,
): (frames: Frames) => void {
  const queue: Frames[] = [];
  const sendNext = (): void => {
    const [frames] = queue;
    if (frames === undefined) return;
    const leave = (): void => {
      send(queue.shift()!);
      sendNext();
    };
    const isSlow = link?.segmentMs !== undefined && describe(toWorker, frames).startsWith('MODEL');
    if (isSlow) clock.after(link.segmentMs!, leave);
    else leave();
  };
  return (frames) => void (queue.push(frames) === 1 && sendNext());
}

function isSilent(link: Link | undefined, way: 'to the worker' | 'to the coordinator'): boolean {
  return link?.silent === way || link?.silent === 'both ways';
}

function describe(schema: Parameters<typeof decode>[0], frames: Frames): string {
  const decoded = decode(schema, frames);
  if (!decoded.ok) return decoded.reason;
  const {
    type,
    term,
    round,
    workId,
    task,
    shards,
    nodes,
    sends,
    loan,
    stage,
    segment,
    segments,
    cause,
    absent,
    reason,
  } = decoded.message as Readonly<Record<string, unknown>>;
  const fields = {
    term,
    round,
    workId,
    task,
    shards,
    nodes,
    sends,
    loan,
    stage,
    segment,
    segments,
    cause,
    absent,
    reason,
  };
  const said = Object.entries(fields).filter(([, value]) => value !== undefined);
  return `${String(type).toUpperCase()} ${said.map(([name, value]) => `${name} ${JSON.stringify(value)}`).join(', ')}`;
}
