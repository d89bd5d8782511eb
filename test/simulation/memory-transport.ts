/**
 * The transport within one process: it behaves as ZeroMQ's does, without sockets or real time.
 * Everything arrives through the receiver's clock, so the owner of the clocks (the simulator)
 * decides when. Frames are copied, as if peers shared no memory. Long ones arrive in pieces, so
 * that a connection can break between two of them.
 */
import {
  type ClientEvents,
  type ClientTransport,
  type Clock,
  cut,
  type Frames,
  LockstepError,
  type PeerId,
  pieceBytes,
  type ServerEvents,
  type ServerTransport,
  systemClock,
} from '@lockstep/shared';

interface Connection {
  /** The client's name. If a newer connection takes that name, this one gets another. */
  peer: PeerId;
  readonly toServer: Pipe;
  readonly toClient: Pipe;
  /** Ends the connection: tells both sides, each after the messages that are on their way to it. */
  end(): void;
}

/** Time between a client's attempts to connect. */
const reconnectIntervalMs = 100;

export type MemoryNetwork = ReturnType<typeof createMemoryNetwork>;

export function createMemoryNetwork(size = pieceBytes) {
  const servers = new Map<string, Server>();
  /** Clients that wait for a server: functions that try again to connect, and their endpoints. */
  const waiting = new Map<() => void, string>();

  return {
    async listen(endpoint: string, clock: Clock = systemClock): Promise<ServerTransport> {
      if (servers.has(endpoint))
        throw new LockstepError(
          'address-in-use',
          `'${endpoint}' is in use already. Choose another address with --bind.`,
        );
      const server = createServer(clock, size);
      servers.set(endpoint, server);
      for (const [seek, sought] of waiting) {
        if (sought !== endpoint) continue;
        waiting.delete(seek);
        seek();
      }
      const close = async (): Promise<void> => {
        // A later server may have the address by now.
        if (servers.get(endpoint) === server && servers.delete(endpoint)) server.close();
      };
      return { endpoint, serve: server.serve, send: server.send, close };
    },

    connect(
      endpoint: string,
      identity: PeerId,
      events: ClientEvents,
      clock: Clock = systemClock,
    ): ClientTransport {
      let connection: Connection | undefined;
      let closed = false;
      const establish = (): void => {
        const server = servers.get(endpoint);
        if (closed) return;
        if (server === undefined) return void waiting.set(seek, endpoint);
        const toClient = createPipe(clock, size, events.message);
        toClient.open();
        connection = server.accept(identity, toClient, () => {
          connection = undefined;
          if (closed) return;
          events.down();
          seek();
        });
        events.up();
      };
      const seek = (): void => void clock.after(reconnectIntervalMs, establish);
      clock.after(0, establish);
      return {
        send: (frames) => connection?.toServer.putMessage(frames),
        async close() {
          if (closed) return;
          closed = true;
          waiting.delete(seek);
          connection?.toClient.cut();
          connection?.end();
        },
      };
    },

    /** Breaks a client's connection: frames under way are lost, and both sides notice it. */
    cut(identity: PeerId): void {
      for (const { connections } of servers.values()) {
        const connection = connections.get(identity);
        connection?.toServer.cut();
        connection?.toClient.cut();
        connection?.end();
      }
    },
  };
}

type Server = ReturnType<typeof createServer>;

function createServer(clock: Clock, size: number) {
  const connections = new Map<PeerId, Connection>();
  let replaced = 0;
  let events: ServerEvents | undefined;
  let closed = false;
  const emit = (happened: (events: ServerEvents) => void): void => {
    if (events !== undefined && !closed) happened(events);
  };
  return {
    connections: connections as ReadonlyMap<PeerId, Connection>,
    serve(served: ServerEvents): void {
      events = served;
      for (const { toServer } of connections.values()) toServer.open();
    },
    send(peer: PeerId, frames: Frames): void {
      const connection = connections.get(peer);
      if (connection === undefined) clock.after(0, () => emit(({ down }) => down(peer)));
      else connection.toClient.putMessage(frames);
    },
    close(): void {
      closed = true;
      for (const connection of connections.values()) connection.end();
    },
    accept(identity: PeerId, toClient: Pipe, clientLost: () => void): Connection {
      const before = connections.get(identity);
      if (before !== undefined) {
        // Messages that still arrive over the older connection come from a name of their own.
        before.peer = `${identity}, replaced ${(replaced += 1)}`;
        before.end();
      }
      const toServer = createPipe(clock, size, (frames) =>
        emit(({ message }) => message(connection.peer, frames)),
      );
      const connection: Connection = {
        peer: identity,
        toServer,
        toClient,
        end() {
          toClient.end(clientLost);
          toServer.end(() => {
            if (connections.get(identity) === connection) connections.delete(identity);
            emit(({ down }) => down(connection.peer));
          });
        },
      };
      connections.set(identity, connection);
      if (events !== undefined) toServer.open();
      return connection;
    },
  };
}

type Pipe = ReturnType<typeof createPipe>;

/**
 * Creates one direction of a connection. It delivers messages in the order in which they were sent,
 * through the receiver's clock.
 */
function createPipe(clock: Clock, size: number, message: (frames: Frames) => void) {
  const deliveries: (() => void)[] = [];
  let opened = false;
  let ended = false;
  // Whichever timer fires first delivers the first: order does not depend on the clock.
  const schedule = (): void => void clock.after(0, () => deliveries.shift()?.());
  const put = (deliver: () => void): void => {
    if (ended) return;
    deliveries.push(deliver);
    if (opened) schedule();
  };
  return {
    /** Begins to deliver messages, those included that were sent before. */
    open(): void {
      opened = true;
      deliveries.forEach(schedule);
    },
    putMessage(frames: Frames): void {
      const copies = cut(frames.map((frame) => new Uint8Array(frame)));
      // Until the last piece is there, nothing has arrived.
      for (let count = cut(frames, size).length; count > 1; count -= 1) put(() => {});
      put(() => message(copies));
    },
    /**
     * Ends this direction of the connection: calls `deliver` after the last message, and ignores
     * later ones.
     */
    end(deliver: () => void): void {
      put(deliver);
      ended = true;
    },
    /**
     * Loses the messages under way, but does not end the connection. If it has ended, the receiver
     * is still told so.
     */
    cut: (): void => void deliveries.splice(0, deliveries.length - (ended ? 1 : 0)),
  };
}
