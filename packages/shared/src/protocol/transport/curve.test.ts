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
const patience = { timeout: 30_000 };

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

describe('keys', patience, () => {
  test("a key is written as ZeroMQ's RFC 32 writes its example", () => {
    assert.equal(z85(Uint8Array.of(0x86, 0x4f, 0xd2, 0x6f, 0xb5, 0x59, 0xf7, 0x5b)), 'HelloWorld');
    assert.equal(z85(new Uint8Array(4).fill(255)), '%nSc0');
  });

  test('one whose key is on the list gets in, and gets answers', async (t) => {
    const { transport, allowed } = await closed(t);
    const pair = createKeyPair();
    allowed.add(pair.publicKey);
    await client(t, transport.endpoint, 'friend', keysOf(pair)).until(/^message/);
  });

  test('one whose key is not on the list, though it knows the public key of the server, is refused and told', async (t) => {
    const { transport, refusals, heard, refused } = await closed(t);
    const stranger = client(t, transport.endpoint, 'stranger', keysOf(createKeyPair()));
    assert.match(await stranger.until(/^refused/), /not on the list of authorized workers/);
    await refused(1);
    assert.deepEqual([refusals, heard], [['unknown-key'], []]);
    assert.ok(!stranger.words.includes('up'));
  });

  test('one without a key is refused and told, and so is one with a key where none are used', async (t) => {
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

  test('one that was told of another server finds that this is not it, although its own key is on the list', async (t) => {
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

  test("another's public key without its secret key is not enough", async (t) => {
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

  test('a program that speaks no ZeroMQ, or goes away, is counted and harms nobody', async (t) => {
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

  test('a key that is taken off the list while its owner is connected ends that connection; others come back', async (t) => {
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

  test('everybody can be sent away again and again, whatever arrives meanwhile', async (t) => {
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

  test('if nobody answers the question whether a key is allowed, nobody gets in', async (t) => {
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
