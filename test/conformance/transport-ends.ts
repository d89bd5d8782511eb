/** Both ends of a transport, for tests: what they hear waits until it is asked for. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import {
  connect,
  framesOf,
  join as joinPieces,
  listen,
  type ServerTransport,
} from '@lockstep/shared';
import type { MemoryNetwork } from '../simulation/memory-transport.ts';

/** A queue of what a transport reports; readers that wait get the next item in their order. */
export function inbox<T>(): { put(item: T): void; next(): Promise<T> } {
  const items: T[] = [];
  const readers: ((item: T) => void)[] = [];
  return {
    put: (item) => (readers.shift() ?? ((value: T) => items.push(value)))(item),
    next: () =>
      new Promise((resolve) =>
        items.length > 0 ? resolve(items.shift()!) : readers.push(resolve),
      ),
  };
}

export type Happening =
  | { what: 'message'; peer: string; frames: readonly Uint8Array[] }
  | { what: 'down'; peer: string };

export type Transport = Pick<MemoryNetwork, 'listen' | 'connect'>;
export const zmq: Transport = {
  listen: (endpoint) => listen(endpoint),
  connect: (endpoint, identity, events) => connect(endpoint, identity, events),
};
export async function server(
  t: TestContext,
  endpoint: string,
  { listen }: Transport = zmq,
): Promise<{ transport: ServerTransport; next: () => Promise<Happening> }> {
  const happened = inbox<Happening>();
  const transport = await listen(endpoint);
  transport.serve({
    message: (peer, pieces) =>
      happened.put({ what: 'message', peer, frames: framesOf(pieces).map(joinPieces) }),
    down: (peer) => happened.put({ what: 'down', peer }),
  });
  t.after(() => transport.close(0));
  return { transport, next: happened.next };
}

export async function client(
  t: TestContext,
  endpoint: string,
  identity: string,
  { connect }: Transport = zmq,
) {
  const happened = inbox<string | readonly Uint8Array[]>();
  const transport = connect(endpoint, identity, {
    up: () => happened.put('up'),
    down: () => happened.put('down'),
    message: (pieces) => happened.put(framesOf(pieces).map(joinPieces)),
  });
  t.after(() => transport.close(0));
  assert.equal(await happened.next(), 'up');
  return { transport, next: happened.next };
}

export const bytes = (text: string): Uint8Array => Buffer.from(text);
export const texts = (happening: Happening): string[] =>
  happening.what === 'message'
    ? happening.frames.map((frame) => Buffer.from(frame).toString())
    : ['down'];
