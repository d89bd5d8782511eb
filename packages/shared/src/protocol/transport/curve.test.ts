/**
 * Who gets in, with real sockets. What those who are in can do is in
 * test/conformance/transport.test.ts.
 */
import assert from 'node:assert/strict';
import { connect as connectRaw } from 'node:net';
import { describe, test, type TestContext } from 'node:test';
import { Context, Dealer, Router } from 'zeromq';
import {
  type ClientKeys,
  createKeyPair,
  createServerSecurity,
  type HandshakeRefusal,
  type KeyPair,
  z85,
} from './curve.ts';
import { connect, listen, type ZmqServer } from './zmq.ts';

const server = createKeyPair();

interface Closed {
  readonly transport: ZmqServer;
  readonly allowed: Set<string>;
  readonly refusals: HandshakeRefusal[];
  /** Peers that were heard, and that are down. */
  readonly heard: string[];
  readonly down: string[];
  /** Resolves once there are as many refusals. */
  refused(count: number): Promise<void>;
}

async function closed(t: TestContext): Promise<Closed> {
  const allowed = new Set<string>();
  const refusals = [] as HandshakeRefusal[];
  const heard = [] as string[];
  const down = [] as string[];
  const waiting: (() => void)[] = [];
  const keys = { secretKey: server.secretKey, allows: (key: string) => allowed.has(key) };
  const transport = await listen('tcp://127.0.0.1:0', {
    keys,
    refused(why) {
      refusals.push(why);
      waiting.forEach((look) => look());
    },
  });
  transport.serve({
    message: (peer) => {
      heard.push(peer);
      transport.send(peer, [Buffer.from('answer')]);
    },
    down: (peer) => down.push(peer),
  });
  t.after(() => transport.close(0));
  const refused = (count: number): Promise<void> =>
    new Promise((resolve) => {
      const look = (): void => void (refusals.length >= count && resolve());
      waiting.push(look);
      look();
    });
  return { transport, allowed, refusals, heard, down, refused };
}

/** A client, and what happened to it, one word after the other. */
function client(t: TestContext, endpoint: string, name: string, keys?: ClientKeys) {
  const words: string[] = [];
  let wake = (): void => {};
  const put = (word: string): void => {
    words.push(word);
    wake();
  };
  const transport = connect(
    endpoint,
    name,
    {
      up() {
        put('up');
        transport.send([Buffer.from('hello')]);
      },
      message: () => put('message'),
      down: () => put('down'),
      cutOff: () => put('cut off'),
      refused: (reason) => put(`refused: ${reason}`),
    },
    keys,
  );
  t.after(() => transport.close(0));
  const until = async (pattern: RegExp): Promise<string> => {
    for (;;) {
      const found = words.find((word) => pattern.test(word));
      if (found !== undefined) return found;
      await new Promise<void>((resolve) => (wake = resolve));
    }
  };
  return { words, until };
}

const keysOf = (pair: KeyPair, serverKey = server.publicKey): ClientKeys => ({
  ...pair,
  serverKey,
});

describe('CURVE authentication', () => {
  test("encodes a key like the example in ZeroMQ's RFC 32", () => {
    assert.equal(z85(Uint8Array.of(0x86, 0x4f, 0xd2, 0x6f, 0xb5, 0x59, 0xf7, 0x5b)), 'HelloWorld');
    assert.equal(z85(new Uint8Array(4).fill(255)), '%nSc0');
  });

  test('accepts and answers a client with an allowlisted key', async (t) => {
    const { transport, allowed } = await closed(t);
    const pair = createKeyPair();
    allowed.add(pair.publicKey);
    await client(t, transport.endpoint, 'friend', keysOf(pair)).until(/^message/);
  });

  test('rejects and notifies a client whose key is not allowlisted', async (t) => {
    const { transport, refusals, heard, refused } = await closed(t);
    const stranger = client(t, transport.endpoint, 'stranger', keysOf(createKeyPair()));
    assert.match(await stranger.until(/^refused/), /not on the list of authorized workers/);
    await refused(1);
    assert.deepEqual([refusals, heard], [['unknown-key'], []]);
    assert.ok(!stranger.words.includes('up'));
  });

  test('rejects and notifies a client if only one side uses keys', async (t) => {
    const { transport, heard, refused } = await closed(t);
    const stranger = client(t, transport.endpoint, 'stranger');
    assert.match(await stranger.until(/^refused/), /Give --key FILE/);
    await refused(1);
    assert.deepEqual(heard, []);
    const open = await listen('tcp://127.0.0.1:0');
    t.after(() => open.close(0));
    open.serve({ message: () => {}, down: () => {} });
    assert.match(
      await client(t, open.endpoint, 'keyed', keysOf(createKeyPair())).until(/^refused/),
      /Drop --key/,
    );
  });

  test('a client rejects a server with an unexpected public key', async (t) => {
    const { transport, allowed, refusals, heard, refused } = await closed(t);
    const pair = createKeyPair();
    allowed.add(pair.publicKey);
    const misled = client(t, transport.endpoint, 'misled', keysOf(pair, createKeyPair().publicKey));
    await refused(1);
    assert.deepEqual(
      [refusals[0], heard, misled.words.includes('up')],
      ['wrong-coordinator-key', [], false],
    );
    await misled.until(/^cut off/);
  });

  test('rejects a client with an allowed public key but the wrong secret key', async (t) => {
    const { transport, allowed, heard, refused } = await closed(t);
    const friend = createKeyPair();
    allowed.add(friend.publicKey);
    const thief = client(
      t,
      transport.endpoint,
      'thief',
      keysOf({ publicKey: friend.publicKey, secretKey: createKeyPair().secretKey }),
    );
    await refused(1);
    assert.deepEqual([heard, thief.words.includes('up')], [[], false]);
  });

  test('counts and survives non-ZeroMQ and aborted connections', async (t) => {
    const { transport, allowed, refusals, refused } = await closed(t);
    const { port } = new URL(transport.endpoint);
    const socket = connectRaw(Number(port), '127.0.0.1').on('error', () => {});
    t.after(() => socket.destroy());
    // A whole greeting that asks for no mechanism there is, and nothing after it.
    socket.write(
      Buffer.concat([
        Buffer.from([0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f, 3, 0]),
        Buffer.from('NONE'),
        Buffer.alloc(48),
      ]),
    );
    await refused(1);
    assert.deepEqual(refusals, ['other-mechanism']);
    const pair = createKeyPair();
    allowed.add(pair.publicKey);
    await client(t, transport.endpoint, 'friend', keysOf(pair)).until(/^message/);
  });

  test('revoking a key disconnects its client, while other clients reconnect', async (t) => {
    const { transport, allowed, heard, down } = await closed(t);
    const kept = createKeyPair();
    const revoked = createKeyPair();
    allowed.add(kept.publicKey).add(revoked.publicKey);
    const friend = client(t, transport.endpoint, 'friend', keysOf(kept));
    const former = client(t, transport.endpoint, 'former', keysOf(revoked));
    await Promise.all([friend.until(/^message/), former.until(/^message/)]);
    allowed.delete(revoked.publicKey);
    friend.words.length = 0;
    await transport.dropAll();
    assert.deepEqual(down.toSorted(), ['former', 'friend']);
    await friend.until(/^message/);
    assert.match(await former.until(/^refused/), /it was revoked, or never added/);
    assert.deepEqual(heard.toSorted(), ['former', 'friend', 'friend']);
  });

  test('survives repeatedly dropping all clients while messages arrive', async (t) => {
    const { transport, allowed } = await closed(t);
    const pair = createKeyPair();
    allowed.add(pair.publicKey);
    const friends = ['one', 'two', 'three', 'four'].map((name) =>
      client(t, transport.endpoint, name, keysOf(pair)),
    );
    for (let times = 0; times < 10; times += 1) {
      // The others are still on their way.
      await friends[times % friends.length]!.until(/^message/);
      for (const { words } of friends) words.length = 0;
      await transport.dropAll();
    }
    await Promise.all(friends.map(({ until }) => until(/^message/)));
  });

  test('rejects all clients if the authentication handler does not answer', async (t) => {
    const pair = createKeyPair();
    const security = await createServerSecurity({
      secretKey: server.secretKey,
      allows: () => true,
    });
    t.after(() => security.close());
    // In another context nobody answers.
    const router = new Router({ ...security.options, context: new Context(), linger: 0 });
    await router.bind('tcp://127.0.0.1:*');
    const dealer = new Dealer({
      curvePublicKey: pair.publicKey,
      curveSecretKey: pair.secretKey,
      curveServerKey: server.publicKey,
      linger: 0,
    });
    t.after(() => [router, dealer].forEach((socket) => socket.close()));
    dealer.connect(router.lastEndpoint!);
    for await (const event of router.events) {
      assert.notEqual(event.type, 'handshake');
      if (event.type.startsWith('handshake:error')) break;
    }
  });
});
