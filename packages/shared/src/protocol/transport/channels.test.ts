/**
 * What `--encrypt control` does with messages that have tensors, with real sockets. That both
 * channels make one transport is in test/conformance/transport.test.ts.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect as connectRaw } from 'node:net';
import { describe, test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connectWithKey, listenWithKeys } from './channels.ts';
import { createKeyPair } from './curve.ts';
import { createSeals } from './seals.ts';
import type { Pieces } from './transport.ts';
import { connect } from './zmq.ts';

const server = createKeyPair();
const worker = createKeyPair();
const keys = { ...worker, serverKey: server.publicKey };
const header = Buffer.from('header');
const tensors = Buffer.from('tensors');

/** What happens, as words; each can be waited for. */
function diary(t: TestContext) {
  const words: string[] = [];
  let wake = (): void => {};
  t.after(() => wake());
  return {
    words,
    note(word: string): void {
      words.push(word);
      wake();
    },
    async until(word: string, times = 1): Promise<void> {
      while (words.filter((each) => each === word).length < times)
        await new Promise<void>((resolve) => (wake = resolve));
    },
  };
}

const textOf = (pieces: Pieces): string =>
  pieces.map((piece) => Buffer.from(piece).toString('latin1')).join(' ');

async function listening(t: TestContext) {
  const { words, note, until } = diary(t);
  const encryption = 'control';
  const transport = await listenWithKeys('tcp://127.0.0.1:0', {
    keys: { secretKey: server.secretKey, allows: (key) => key === worker.publicKey },
    encryption,
  });
  transport.serve({
    message: (peer, pieces) => note(`${peer}: ${textOf(pieces)}`),
    down: (peer) => note(`${peer} is down`),
  });
  t.after(() => transport.close(0));
  return { transport, words, until };
}

/** A worker that speaks for itself: it has asked for the channel, and was told of it. */
async function offered(t: TestContext, endpoint: string) {
  const offers: string[] = [];
  const { note, until } = diary(t);
  const transport = connect(
    endpoint,
    'w',
    {
      up: () => transport.send([Buffer.from('channel?')]),
      down: () => {},
      message(pieces) {
        offers.push(textOf(pieces));
        note('offer');
      },
    },
    keys,
  );
  t.after(() => transport.close(0));
  await until('offer');
  const [, port, password, session, key] = offers[0]!.split(' ') as [
    string,
    string,
    string,
    string,
    string,
  ];
  return {
    address: `tcp://127.0.0.1:${port}`,
    password,
    session,
    key: Buffer.from(key, 'hex'),
    /** That it is the turn of a message with tensors. */
    passTurn: () => transport.send([Buffer.from('tensors')]),
    again: () => until('offer', 2),
    close: () => transport.close(1000),
  };
}

describe('tensor channel', () => {
  test('a client that loses its channel reconnects with a new one', async (t) => {
    const { transport, until } = await listening(t);
    const { note, until: hears, words } = diary(t);
    const client = connectWithKey(
      transport.endpoint,
      'w',
      { up: () => note('up'), down: () => note('down'), message: (pieces) => note(textOf(pieces)) },
      keys,
    );
    t.after(() => client.close(0));
    await hears('up');
    for (let life = 1; life <= 2; life += 1) {
      client.send([header, tensors]);
      await until('w: header tensors', life);
      transport.send('w', [header, tensors]);
      await hears('header tensors', life);
      if (life === 1) await transport.dropAll();
      if (life === 1) await hears('up', 2);
    }
    assert.equal(client.encryption(), 'control');
    // The two channels of a connection may be lost one after the other, with a short life between.
    const lives = words.filter((word) => word === 'up' || word === 'down');
    assert.deepEqual(
      lives,
      lives.map((_, index) => (index % 2 === 0 ? 'up' : 'down')),
    );
    assert.equal(lives.at(-1), 'up');
  });

  test('delivers authenticated messages both ways, and replaces the channel after a forged one', async (t) => {
    const { transport, words, until } = await listening(t);
    const { address, password, session, key, passTurn, again } = await offered(
      t,
      transport.endpoint,
    );
    const seals = createSeals(key, 'client');
    const { note, until: hears } = diary(t);
    const channel = connect(
      address,
      session,
      {
        up() {
          channel.send([seals.seal([])]);
          channel.send([seals.seal([header, tensors]), header, tensors]);
        },
        down: () => {},
        message: ([seal, ...pieces]) =>
          note(seals.proves(seal, pieces) ? textOf(pieces) : 'not proved'),
      },
      { password },
    );
    t.after(() => channel.close(0));
    passTurn();
    await until('w: header tensors');
    transport.send('w', [header, tensors]);
    await hears('header tensors');
    passTurn();
    channel.send([seals.seal([header, tensors]), header, Buffer.from('tensorz')]);
    await again();
    assert.deepEqual(words, ['w: header tensors']);
  });

  test('reports at once a worker that disconnects before opening its channel', async (t) => {
    const { transport, until } = await listening(t);
    const { passTurn, close } = await offered(t, transport.endpoint);
    passTurn();
    await close();
    await until('w is down');
  });

  test('replaces the channel of a worker that announces tensors but sends none', async (t) => {
    const { transport } = await listening(t);
    const { passTurn, again } = await offered(t, transport.endpoint);
    const over = new AbortController();
    void again().then(() => over.abort());
    while (!over.signal.aborted) {
      passTurn();
      await nextTurn();
    }
  });

  test('rejects a connection without the password', async (t) => {
    const { transport, words } = await listening(t);
    const { address, session } = await offered(t, transport.endpoint);
    const { note, until } = diary(t);
    const stranger = connect(
      address,
      session,
      { up: () => note('up'), down: () => {}, message: () => {}, refused: () => note('refused') },
      { password: 'guessed' },
    );
    t.after(() => stranger.close(0));
    await until('refused');
    const socket = connectRaw(Number(new URL(address).port), '127.0.0.1');
    t.after(() => socket.destroy());
    // A whole greeting that asks for no security at all.
    socket.write(
      Buffer.concat([
        Buffer.from([0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f, 3, 0]),
        Buffer.from('NULL'),
        Buffer.alloc(48),
      ]),
    );
    socket.resume();
    await once(socket, 'close');
    assert.deepEqual(words, []);
  });
});
