/**
 * Maps clients to connections, each of which has its own routing id in ZeroMQ.
 *
 * A client begins every message with its name and the number of its connection. The highest number
 * identifies its current connection, in whatever order messages are read. Late messages from
 * earlier connections are dropped.
 */
import type { PeerId, Pieces } from './transport.ts';

/**
 * The first frame of a client's message. A msgpack header cannot be mistaken for it, since that
 * always has non-ASCII bytes.
 */
const nameRule = /^([\x20-\x7e]{1,64}) (\d{1,15})$/;
const maximumNameBytes = 80;

/**
 * The frame that begins each message of a client. `connection`: how many it has had. Throws for an
 * invalid name.
 */
export function nameFrame(peer: PeerId, connection: number): Uint8Array {
  const text = `${peer} ${connection}`;
  if (!nameRule.test(text))
    throw new Error(`The peer name '${peer}' must have 1 to 64 printable characters`);
  return Buffer.from(text, 'latin1');
}

export type Routes = ReturnType<typeof createRoutes>;

export function createRoutes() {
  /** Clients by the routing id that ZeroMQ gave their connection. */
  const peers = new Map<string, PeerId>();
  const newest = new Map<PeerId, { readonly route: string; readonly connection: number }>();
  return {
    /**
     * Returns the client that sent a message, and the message without its name. Undefined if it
     * comes over an earlier connection.
     */
    from(
      routeBytes: Uint8Array,
      pieces: Pieces,
    ): { readonly peer: PeerId; readonly pieces: Pieces } | undefined {
      const route = textOf(routeBytes);
      const name = nameIn(pieces);
      const known = peers.get(route);
      // A client that sends no name is known by its routing id, so that it can be told why it is
      // refused.
      const peer = known ?? name?.peer ?? route;
      const isNamed = name?.peer === peer;
      const connection = isNamed ? name.connection : 0;
      peers.set(route, peer);
      const current = newest.get(peer);
      if (current !== undefined && current.route !== route) {
        // A message that waited for the next connection still has the number of the last one.
        const isNewer =
          connection > current.connection ||
          (connection === current.connection && known === undefined);
        if (!isNewer) return undefined;
      }
      newest.set(peer, { route, connection });
      return { peer, pieces: isNamed ? pieces.slice(1) : pieces };
    },
    to: (peer: PeerId): Uint8Array => Buffer.from(newest.get(peer)?.route ?? peer, 'latin1'),
    /**
     * Forgets a connection that is lost. Returns its client, unless that has a newer connection.
     */
    end(routeBytes: Uint8Array): PeerId | undefined {
      const route = textOf(routeBytes);
      const peer = peers.get(route);
      peers.delete(route);
      if (peer === undefined || newest.get(peer)?.route !== route) return undefined;
      newest.delete(peer);
      return peer;
    },
    peers: (): PeerId[] => [...newest.keys()],
  };
}

function nameIn([first, second]: Pieces):
  | { readonly peer: PeerId; readonly connection: number }
  | undefined {
  if (first === undefined || second === undefined || first.length > maximumNameBytes)
    return undefined;
  const [, peer, connection] = nameRule.exec(textOf(first)) ?? [];
  return peer === undefined ? undefined : { peer, connection: Number(connection) };
}

function textOf({ buffer, byteOffset, byteLength }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString('latin1');
}
