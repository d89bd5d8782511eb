/**
 * What a broken connection does to messages and to the server, where the suite of all transports
 * cannot break one.
 */
import assert from 'node:assert/strict';
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from 'node:net';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Dealer } from 'zeromq';
import { type Clock, listen, pieceBytes } from '@lockstep/shared';
import { createMemoryNetwork } from '../simulation/memory-transport.ts';
import { until } from '../support/processes.ts';
import { startProxy } from '../support/proxy.ts';
import { bytes, client, server, texts } from './transport-ends.ts';

interface RelayedLink {
  readonly near: Socket;
  readonly far: Socket;
}

/** Starts a relay that passes connections on to a server. Each can be ended on either side. */
async function startRelay(
  t: TestContext,
  endpoint: string,
): Promise<{ endpoint: string; links: readonly RelayedLink[] }> {
  const { hostname, port } = new URL(endpoint);
  const links: RelayedLink[] = [];
  const relay = createServer((near) => {
    const far = connectTcp(Number(port), hostname);
    for (const socket of [near, far]) socket.on('error', () => {});
    near.on('data', (data) => far.write(data));
    far.on('data', (data) => near.write(data));
    links.push({ near, far });
  });
  await new Promise<void>((resolve) => relay.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    for (const { near, far } of links) [near, far].forEach((socket) => socket.destroy());
    relay.close();
  });
  return { endpoint: `tcp://127.0.0.1:${(relay.address() as AddressInfo).port}`, links };
}

/**
 * Resolves once the server has sent a heartbeat on a new connection. A broken connection shows none,
 * but it has the same interval and is older, so its next heartbeat was due before.
 */
async function untilHeartbeat(t: TestContext, serverEndpoint: string): Promise<void> {
  const { endpoint, links } = await startRelay(t, serverEndpoint);
  const witness = new Dealer({ linger: 0 });
  t.after(() => witness.close());
  witness.connect(endpoint);
  await until('a connection', async () => links.length > 0);
  let received = '';
  links[0]!.far.on('data', (data) => (received += data.toString('latin1')));
  // The command of ZMTP 3.1, after the length of its name.
  await until('a heartbeat', async () => received.includes('\x04PING'));
}

describe('broken connections', () => {
  test('cutting an in-memory connection drops frames in flight, and the client reconnects', async (t) => {
    const network = createMemoryNetwork();
    const { transport, next } = await server(t, 'memory://broken', network);
    const worker = await client(t, transport.endpoint, 'w1', network);
    worker.transport.send([bytes('lost')]);
    transport.send('w1', [bytes('lost')]);
    network.cut('w1');
    // Both ends of a connection may notice.
    network.cut('w1');
    assert.deepEqual(await next(), { what: 'down', peer: 'w1' });
    assert.equal(await worker.next(), 'down');
    assert.equal(await worker.next(), 'up');
    worker.transport.send([bytes('here again')]);
    assert.deepEqual(texts(await next()), ['here again']);
  });

  test('cutting an in-memory connection mid-message drops the whole message', async (t) => {
    const network = createMemoryNetwork(2);
    const due: (() => void)[] = [];
    const happened: string[] = [];
    const endpoint = 'memory://broken';
    const clock: Clock = {
      nowMs: () => 0,
      after(_, callback) {
        due.push(callback);
        return { cancel: () => {} };
      },
    };
    const transport = await network.listen(endpoint, clock);
    t.after(() => transport.close(0));
    transport.serve({ message: () => happened.push('message'), down: () => happened.push('down') });
    const worker = await client(t, endpoint, 'w1', network);
    worker.transport.send([bytes('in pieces')]);
    assert.equal(due.length, 5);
    for (const deliver of due.splice(0, 3)) deliver();
    network.cut('w1');
    for (const deliver of due) deliver();
    assert.deepEqual(happened, ['down']);
  });

  test('a connection broken mid-message drops it whole, and later messages arrive', async (t) => {
    const { transport, next } = await server(t, 'tcp://127.0.0.1:0');
    const proxy = await startProxy(t, transport.endpoint);
    const worker = await client(t, proxy.endpoint, 'w1');
    worker.transport.send([bytes('here')]);
    assert.deepEqual(texts(await next()), ['here']);
    // Slow enough that the connection can be cut in the middle of the message.
    proxy.set({ bytesPerSecond: 4 * pieceBytes });
    worker.transport.send([bytes('lost'), new Uint8Array(16 * pieceBytes)]);
    await until('two pieces', async () => proxy.passedBytes('up') > 2 * pieceBytes);
    proxy.cut();
    assert.deepEqual(await next(), { what: 'down', peer: 'w1' });
    assert.equal(await worker.next(), 'down');
    proxy.set({});
    assert.equal(await worker.next(), 'up');
    worker.transport.send([bytes('here again')]);
    assert.deepEqual(texts(await next()), ['here again']);
  });

  test('late traffic from an old connection does not affect a reconnected client', async (t) => {
    const { transport, next } = await server(t, 'tcp://127.0.0.1:0');
    const { endpoint, links } = await startRelay(t, transport.endpoint);
    const worker = await client(t, endpoint, 'w1');
    worker.transport.send([bytes('one')]);
    assert.deepEqual(texts(await next()), ['one']);
    // As when a network is gone for a while: the client gave up its connection, and its kernel has
    // still something to deliver.
    links[0]!.near.destroy();
    assert.equal(await worker.next(), 'down');
    assert.equal(await worker.next(), 'up');
    worker.transport.send([bytes('two')]);
    assert.deepEqual(texts(await next()), ['two']);
    // Two messages of one frame each, by ZMTP 3.1: flags, length, content.
    for (let count = 0; count < 2; count += 1)
      links[0]!.far.write(Uint8Array.of(0, 4, ...bytes('late')));
    await pause(100);
    links[0]!.far.resetAndDestroy();
    // ZeroMQ's next heartbeat on that connection used to end the process:
    // `Assertion failed: !_io_error`.
    await untilHeartbeat(t, transport.endpoint);
    worker.transport.send([bytes('three')]);
    assert.deepEqual(texts(await next()), ['three']);
  });

  test('the server survives a flooding peer whose connection breaks', async (t) => {
    const transport = await listen('tcp://127.0.0.1:0');
    t.after(() => transport.close(0));
    const { endpoint, links } = await startRelay(t, transport.endpoint);
    const stranger = new Dealer({ linger: 0 });
    t.after(() => stranger.close());
    stranger.connect(endpoint);
    const sent = 200;
    for (let count = 0; count < sent; count += 1) await stranger.send('nonsense');
    await pause(200);
    links[0]!.far.resetAndDestroy();
    // With a bound on what waits to be read, ZeroMQ's next heartbeat on that connection ended the
    // process: `Assertion failed: !_io_error`.
    await untilHeartbeat(t, transport.endpoint);
    let received = 0;
    await new Promise<void>((resolve) =>
      transport.serve({ message: () => void (received += 1), down: () => resolve() }),
    );
    assert.equal(received, sent);
  });

  test('a server closed during a slow transfer frees its address without crashing', async (t) => {
    const { transport, next } = await server(t, 'tcp://127.0.0.1:0');
    const proxy = await startProxy(t, transport.endpoint);
    const worker = await client(t, proxy.endpoint, 'w1');
    worker.transport.send([bytes('here')]);
    assert.deepEqual(texts(await next()), ['here']);
    proxy.set({ bytesPerSecond: 100_000 });
    transport.send('w1', [new Uint8Array(64_000_000)]);
    const sending = setInterval(() => worker.transport.send([bytes('more')]), 5);
    t.after(() => clearInterval(sending));
    const closing = transport.close(5000);
    const passedBefore = proxy.passedBytes('up');
    await until('more from the client', async () => proxy.passedBytes('up') > passedBefore + 1000);
    proxy.cut();
    await closing;
    // ZeroMQ closes the listening socket in a thread of its own.
    await until('a free address', () =>
      server(t, transport.endpoint).then(
        () => true,
        () => false,
      ),
    );
    // With ZeroMQ's own way to linger, its next heartbeat on that connection ended the process:
    // `Assertion failed: !_io_error`.
    await untilHeartbeat(t, transport.endpoint);
  });
});
