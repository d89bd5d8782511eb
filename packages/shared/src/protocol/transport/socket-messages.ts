/** Messages in and out of ZeroMQ's sockets, which `zmq.ts` opens and closes. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Dealer, Reply, Router } from 'zeromq';
import { free } from '../../numbers/tensor/free.ts';
import { createBacklog, messageBytes } from './backlog.ts';
import { byteLengthOf, cut } from './pieces.ts';
import { createRoutes, nameFrame, type Routes } from './routes.ts';
import type { ClientEvents, Frames, PeerId, Pieces, ServerEvents } from './transport.ts';

/** The frame that a ROUTER receives, alone, from a peer whose connection went away. */
export const disconnectMessage = 'down';

/**
 * Yield to the event loop after receiving this many bytes, a few milliseconds' worth. While
 * messages are queued, zeromq.js delivers them without ever yielding.
 *
 * The yield comes before the next message is taken, since only then does Node notice that this
 * one's memory is free. With two messages of 4.6 MB alive at once, V8 sometimes ran a full garbage
 * collection in every round.
 */
const turnBytes = 4 * 1024 * 1024;
/**
 * Also yield after this much time, since a short message can cause long work, such as copying a
 * segment of the model from shared memory.
 */
const turnMs = 10;
/** A server that has had messages to read for this long without a break has fallen behind. */
const behindAfterMs = 100;
/** How many ignored messages in a row show that they come faster than they can be thrown away. */
const maximumIgnored = 65_536;

/**
 * Sends and receives a server's messages. Nothing is received before `serve`. When `flooded` is
 * called, the caller should replace the socket with `moveTo`. For `whenNeeded`, see
 * `ListenOptions`.
 */
export function createServerMessages(
  first: Router,
  flooded: () => void,
  whenNeeded?: () => Promise<void>,
) {
  let router = first;
  let routes = createRoutes();
  let events: ServerEvents | undefined;
  let receiving: Promise<void> | undefined;
  let endPause = (): void => {};
  const pause =
    whenNeeded &&
    (() => new Promise<void>((resolve) => void whenNeeded().then((endPause = resolve))));

  const outbox = createOutbox<{ peer: PeerId; frames: Frames }>(
    ({ peer, frames }) => router.send([routes.to(peer), ...cut(frames)] as Buffer[]),
    // A send fails if the peer is gone (EHOSTUNREACH), or if its queue is full although it owes an
    // answer (EAGAIN).
    ({ peer }) => events?.down(peer),
  );
  return {
    send: (peer: PeerId, frames: Frames): void => outbox.put({ peer, frames }),
    serve(served: ServerEvents): void {
      events = served;
      receiving = receive(router, routes, () => events, flooded, pause);
    },
    /** Goes on with another socket, and reports every client of the last one `down`. */
    moveTo(next: Router): void {
      const dropped = routes.peers();
      router = next;
      routes = createRoutes();
      if (events === undefined) return;
      receiving = receive(router, routes, () => events, flooded, pause);
      for (const peer of dropped) events.down(peer);
    },
    peers: () => routes.peers(),
    /** Reports nothing any more. Resolves when every message was handed to ZeroMQ. */
    finish(): Promise<void> {
      events = undefined;
      return outbox.drain();
    },
    /** Resolves when the socket, which was closed, gives no more messages. */
    async received(): Promise<void> {
      endPause();
      await receiving;
    },
  };
}

/** Delivers the messages of a server's socket, until it is closed. */
async function receive(
  router: Router,
  routes: Routes,
  events: () => ServerEvents | undefined,
  flooded: () => void,
  pause: (() => Promise<void>) | undefined,
): Promise<void> {
  const backlog = createBacklog(() => events()?.backlogBytes?.() ?? Infinity);
  /** Connections that have sent too much, by routing id. */
  const ignored = new Set<string>();
  const isReadable = (): boolean => !router.closed && router.readable;
  const isTurnDue = createTurnCounter();

  function end(route: Buffer): void {
    const peer = routes.end(route);
    if (peer !== undefined) events()?.down(peer);
  }

  function deliver([route, ...pieces]: Buffer[]): void {
    if (isDisconnect(pieces)) {
      ignored.delete(route!.toString('latin1'));
      end(route!);
    } else if (ignored.size > 0 && ignored.has(route!.toString('latin1'))) pieces.forEach(free);
    else {
      const from = routes.from(route!, pieces);
      if (from !== undefined) events()?.message(from.peer, from.pieces);
    }
  }

  /**
   * Empties ZeroMQ's queue before each message that is delivered, since what waits there can be
   * neither counted nor dropped.
   */
  async function catchUp(): Promise<void> {
    const waiting: { readonly message: Buffer[]; readonly leave: () => void }[] = [];
    do {
      for (let dropped = 0; isReadable();) {
        const message = await router
          .receive()
          .catch((error: unknown) => (router.closed ? undefined : Promise.reject(error)));
        if (message === undefined) return;
        const [route, ...pieces] = message;
        const id = route!.toString('latin1');
        const isTurn = isTurnDue(message);
        const leave = ignored.has(id) ? undefined : backlog.enter(id, pieces);
        if (leave !== undefined) waiting.push({ message, leave });
        else {
          if (!ignored.has(id)) end(route!);
          ignored.add(id);
          pieces.forEach(free);
          if ((dropped += 1) === maximumIgnored) flooded();
        }
        if (isTurn) await nextTurn();
      }
      const next = waiting.shift();
      if (next === undefined || router.closed) return;
      next.leave();
      const isTurn = isTurnDue(next.message);
      deliver(next.message);
      if (isTurn) await nextTurn();
    } while (waiting.length > 0);
  }

  let busySinceMs: number | undefined;
  for await (const message of pause === undefined ? router : withPauses(router, pause)) {
    busySinceMs ??= performance.now();
    const isTurn = isTurnDue(message);
    deliver(message);
    if (isTurn) await nextTurn();
    if (events()?.backlogBytes === undefined) continue;
    if (performance.now() - busySinceMs > behindAfterMs) await catchUp();
    if (!isReadable()) busySinceMs = undefined;
  }
}

/**
 * The receive timeout of a socket that may pause. It can delay the exit of the process by this
 * long.
 */
const quietMs = 50;

/** Yields a socket's messages, and awaits `pause` whenever none has come for a while. */
export async function* withPauses(
  socket: Router | Reply,
  pause: () => Promise<void>,
): AsyncIterable<Buffer[]> {
  socket.receiveTimeout = quietMs;
  while (!socket.closed) {
    const message = await socket.receive().catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EAGAIN') throw error;
    });
    if (message !== undefined) yield message;
    else if (!socket.closed) await pause();
  }
}

/**
 * Returns the function that counts a received message, and says whether the event loop is due for a
 * turn (`turnBytes`, `turnMs`).
 */
function createTurnCounter(): (message: Pieces) => boolean {
  let bytes = 0;
  let dueMs = 0;
  return (message) => {
    bytes += messageBytes + byteLengthOf(message);
    const nowMs = performance.now();
    if (bytes < turnBytes && nowMs < dueMs) return false;
    bytes = 0;
    dueMs = nowMs + turnMs;
    return true;
  };
}

function isDisconnect(pieces: readonly Buffer[]): boolean {
  return (
    pieces.length === 1 &&
    pieces[0]!.length === disconnectMessage.length &&
    pieces[0]!.toString('latin1') === disconnectMessage
  );
}

/**
 * Sends and receives a client's messages, each of which begins with its name and the number of its
 * connection.
 */
export function createClientMessages(dealer: Dealer, identity: PeerId, events: ClientEvents) {
  let connection = 0;
  let name: Uint8Array | undefined;
  const outbox = createOutbox<Frames>(
    (frames) =>
      dealer.send([(name ??= nameFrame(identity, connection)), ...cut(frames)] as Buffer[]),
    // A full or missing pipe: the coordinator is gone.
    () => events.down(),
  );
  return {
    send: outbox.put,
    drain: outbox.drain,
    connected(): void {
      connection += 1;
      name = undefined;
      events.up();
    },
    async receive(): Promise<void> {
      for await (const pieces of dealer) events.message(pieces);
    },
  };
}

/**
 * Creates a queue of messages to send. It has one writer, since ZeroMQ allows one pending send for
 * each socket. The protocol bounds it: no worker has two WORKs.
 */
function createOutbox<T>(
  send: (item: T) => Promise<void>,
  failed: (item: T) => void,
): { put(item: T): void; drain(): Promise<void> } {
  const queue: T[] = [];
  let writing: Promise<void> | undefined;
  const write = async (): Promise<void> => {
    for (let item = queue.shift(); item !== undefined; item = queue.shift()) {
      try {
        await send(item);
      } catch {
        // A closed socket fails synchronously. Yield, so that `put` has set `writing` before this
        // function clears it.
        await Promise.resolve();
        failed(item);
      }
    }
    writing = undefined;
  };
  return {
    put(item) {
      queue.push(item);
      writing ??= write();
    },
    drain: async () => writing,
  };
}
