/**
 * One suite over every transport: what the cores rely on, and nothing about ZeroMQ except for real
 * processes and addresses.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import {
  connectWithKey,
  createKeyPair,
  type Encryption,
  encryptionChoices,
  listen,
  listenWithKeys,
  LockstepError,
  pieceBytes,
} from '@lockstep/shared';
import { createMemoryNetwork } from '../simulation/memory-transport.ts';
import { bytes, client, inbox, server, texts, type Transport, zmq } from './transport-ends.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-transport-'));
after(() => rm(directory, { recursive: true, force: true }));

const serverPair = createKeyPair();
const workerPair = createKeyPair();
const clientKeys = { ...workerPair, serverKey: serverPair.publicKey };
const serverKeys = {
  secretKey: serverPair.secretKey,
  allows: (key: string) => key === workerPair.publicKey,
};
const keyed = (encryption: Encryption): Transport => ({
  listen: (endpoint) => listenWithKeys(endpoint, { keys: serverKeys, encryption }),
  connect: (endpoint, identity, events) => connectWithKey(endpoint, identity, events, clientKeys),
});

let named = 0;
const hasIPv6 = Object.values(networkInterfaces()).some((addresses) =>
  addresses?.some(({ address }) => address === '::1'),
);
const tcp = {
  address: () => 'tcp://127.0.0.1:0',
  fixed: () => freeTcpAddress(),
  named: /^tcp:\/\/127\.0\.0\.1:[1-9]\d*$/,
};
/**
 * The transports that are tested, with the addresses they listen on. `fixed`: an address that is
 * known before anybody listens.
 */
const transports: readonly {
  name: string;
  transport: Transport;
  address: () => string;
  fixed: () => Promise<string>;
  named: RegExp;
}[] = [
  {
    name: 'tcp',
    transport: zmq,
    ...tcp,
  },
  ...(hasIPv6
    ? [
        {
          name: 'tcp over IPv6',
          transport: zmq,
          address: () => 'tcp://[::1]:0',
          fixed: () => freeTcpAddress('::1'),
          named: /^tcp:\/\/\[::1\]:[1-9]\d*$/,
        },
      ]
    : []),
  ...encryptionChoices.map((encryption) => ({
    name: `tcp with keys that encrypt ${encryption}`,
    transport: keyed(encryption),
    ...tcp,
  })),
  {
    name: 'ipc',
    transport: zmq,
    address: ipcAddress,
    fixed: async () => ipcAddress(),
    named: /^ipc:\/\//,
  },
  {
    name: 'memory',
    transport: createMemoryNetwork(),
    address: memoryAddress,
    fixed: async () => memoryAddress(),
    named: /^memory:\/\//,
  },
  {
    name: 'memory in small pieces',
    transport: createMemoryNetwork(1024),
    address: memoryAddress,
    fixed: async () => memoryAddress(),
    named: /^memory:\/\//,
  },
];

function ipcAddress(): string {
  return `ipc://${join(directory, `${(named += 1)}.sock`)}`;
}

function memoryAddress(): string {
  return `memory://${(named += 1)}`;
}

for (const { name, transport: over, address, fixed, named: pattern } of transports) {
  describe(`transport over ${name}`, () => {
    test('names the address that a client can connect to', async (t) => {
      const { transport } = await server(t, address(), over);
      assert.match(transport.endpoint, pattern);
    });

    test('carries frames both ways, whole and in order, including empty and large ones', async (t) => {
      const { transport, next } = await server(t, address(), over);
      const worker = await client(t, transport.endpoint, 'w1', over);
      const large = new Uint8Array(4_600_000).fill(7);
      for (const text of ['a', 'b', 'c'])
        worker.transport.send([bytes(text), new Uint8Array(0), large]);
      for (const text of ['a', 'b', 'c']) {
        const happening = await next();
        assert.ok(happening.what === 'message' && happening.peer === 'w1');
        assert.equal(Buffer.from(happening.frames[0]!).toString(), text);
        assert.equal(happening.frames[1]!.length, 0);
        assert.deepEqual(Buffer.from(happening.frames[2]!).equals(large), true);
      }
      transport.send('w1', [bytes('answer'), large]);
      const answer = (await worker.next()) as readonly Uint8Array[];
      assert.equal(answer[1]!.length, large.length);
    });

    test('neither a short message nor a disconnect overtakes a long message', async (t) => {
      const { transport, next } = await server(t, address(), over);
      const worker = await client(t, transport.endpoint, 'w1', over);
      const long = [bytes('long'), new Uint8Array(4_600_000)];
      // Some transports take a while until they are at their full speed.
      for (let round = 0; round < 10; round += 1) {
        worker.transport.send(long);
        worker.transport.send([bytes('short')]);
        assert.deepEqual([texts(await next())[0], texts(await next())[0]], ['long', 'short']);
        transport.send('w1', long);
        transport.send('w1', [bytes('short')]);
        assert.deepEqual([(await worker.next()).length, (await worker.next()).length], [2, 1]);
      }
      worker.transport.send(long);
      worker.transport.send([bytes('short')]);
      await worker.transport.close(10_000);
      assert.deepEqual(
        [texts(await next())[0], texts(await next())[0], texts(await next())[0]],
        ['long', 'short', 'down'],
      );
    });

    test('carries frames with lengths around the chunk size', async (t) => {
      const { transport, next } = await server(t, address(), over);
      const worker = await client(t, transport.endpoint, 'w1', over);
      const lengths = [0, 1, 2].flatMap((pieces) =>
        [-1, 0, 1].map((more) => Math.max(0, pieces * pieceBytes + more)),
      );
      const sent = lengths.map((length, index) => Buffer.alloc(length, index + 1));
      worker.transport.send(sent);
      const happening = await next();
      assert.ok(happening.what === 'message');
      assert.deepEqual(
        happening.frames.map((frame) => frame.length),
        lengths,
      );
      assert.ok(happening.frames.every((frame, index) => sent[index]!.equals(frame)));
    });

    test('delivers frames in memory that the receiver owns', async (t) => {
      const { transport, next } = await server(t, address(), over);
      const worker = await client(t, transport.endpoint, 'w1', over);
      const sent = bytes('x');
      worker.transport.send([sent]);
      const happening = await next();
      assert.ok(happening.what === 'message');
      happening.frames[0]!.fill(0);
      assert.equal(Buffer.from(sent).toString(), 'x');
    });

    test("reports a peer's disconnect after all of its messages", async (t) => {
      const { transport, next } = await server(t, address(), over);
      const worker = await client(t, transport.endpoint, 'w1', over);
      worker.transport.send([bytes('last')]);
      assert.deepEqual(texts(await next()), ['last']);
      await worker.transport.close(100);
      assert.deepEqual(await next(), { what: 'down', peer: 'w1' });
    });

    test('reports a peer that never existed, or is gone, as down instead of throwing', async (t) => {
      const { transport, next } = await server(t, address(), over);
      transport.send('nobody', [bytes('x')]);
      assert.deepEqual(await next(), { what: 'down', peer: 'nobody' });
    });

    test('a client can reconnect under the same identity', async (t) => {
      const { transport, next } = await server(t, address(), over);
      const first = await client(t, transport.endpoint, 'w1', over);
      first.transport.send([bytes('one')]);
      assert.deepEqual(texts(await next()), ['one']);
      const second = await client(t, transport.endpoint, 'w1', over);
      second.transport.send([bytes('two')]);
      let happening = await next();
      while (happening.what === 'down') happening = await next();
      assert.deepEqual(texts(happening), ['two']);
    });

    test('a client waits for a server that starts later, and finds it again after a restart', async (t) => {
      const endpoint = await fixed();
      const happened = inbox<string>();
      const worker = over.connect(endpoint, 'w1', {
        up: () => happened.put('up'),
        down: () => happened.put('down'),
        message: () => {},
      });
      t.after(() => worker.close(0));
      const first = await over.listen(endpoint);
      assert.equal(await happened.next(), 'up');
      await first.close(0);
      assert.equal(await happened.next(), 'down');
      await server(t, endpoint, over);
      assert.equal(await happened.next(), 'up');
    });
  });
}

for (const address of transports
  .filter(({ name }) => name === 'tcp' || name === 'ipc')
  .map(({ address }) => address)) {
  test(`a real process killed with -9 is reported over ${address().split(':')[0]}`, async (t) => {
    const { transport, next } = await server(t, address());
    const program = `import { Dealer } from 'zeromq'; const d = new Dealer({ routingId: 'victim' }); d.connect(process.argv[1]); await d.send('here'); setInterval(() => d, 1000);`;
    const child = spawn(
      process.execPath,
      ['--input-type=module', '-e', program, transport.endpoint],
      { stdio: 'inherit' },
    );
    assert.deepEqual(texts(await next()), ['here']);
    child.kill('SIGKILL');
    assert.deepEqual(await next(), { what: 'down', peer: 'victim' });
  });
}

// The lock on endpoints refuses a second bind to an ipc path.
for (const { name, address, transport: over } of transports.filter(({ name }) => name !== 'ipc')) {
  test(`a ${name} address in use is refused with the flag to change`, async (t) => {
    const { transport } = await server(t, address(), over);
    await assert.rejects(
      over.listen(transport.endpoint),
      (error: unknown) =>
        error instanceof LockstepError &&
        error.code === 'address-in-use' &&
        /--bind/.test(error.message),
    );
  });
}

test('an address of another host cannot be bound', async () => {
  await assert.rejects(
    listen('tcp://192.0.2.1:0'),
    (error: unknown) => error instanceof LockstepError && error.code === 'address-invalid',
  );
});

/**
 * The next TCP port to try. Ports are below those that the system gives away by itself, where
 * another process cannot get one meanwhile; and so is the next, for a second channel.
 */
let port = 20_000 + ((process.pid * 20) % 12_000);
async function freeTcpAddress(host = '127.0.0.1'): Promise<string> {
  const isFree = async (each: number): Promise<boolean> => {
    const probe = createServer();
    const isHere = await new Promise<boolean>((resolve) =>
      probe.once('error', () => resolve(false)).listen(each, host, () => resolve(true)),
    );
    if (isHere) await new Promise((resolve) => probe.close(resolve));
    return isHere;
  };
  do port += 2;
  while (!(await isFree(port)) || !(await isFree(port + 1)));
  return `tcp://${host.includes(':') ? `[${host}]` : host}:${port}`;
}
