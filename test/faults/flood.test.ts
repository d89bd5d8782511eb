/** Strangers who connect, and say nothing, nonsense or too much, while a run trains. */
import assert from 'node:assert/strict';
import { connect, type Socket } from 'node:net';
import { describe, test } from 'node:test';
import { Dealer } from 'zeromq';
import { startRun, within } from '../support/harness.ts';
import { quick, spawnOne, steps, stepsDone, undisturbed } from '../support/scenarios.ts';

const strangers = 400;

describe('connection floods', () => {
  test("hundreds of silent or garbage connections do not change a run's result", async (t) => {
    const run = await startRun(t, {
      args: [...quick, ...spawnOne, '--carrier', 'inline', '--steps', String(steps)],
    });
    const { port } = new URL(await run.endpoint());
    const sockets: Socket[] = [];
    t.after(() => sockets.forEach((socket) => socket.destroy()));
    let connected = 0;
    for (let index = 0; index < strangers; index += 1) {
      const socket = connect(Number(port), '127.0.0.1', () => {
        connected += 1;
        // A greeting of ZeroMQ that never ends, another program's, or nothing at all.
        if (index % 3 === 0) socket.write(Buffer.from([0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f]));
        else if (index % 3 === 1) socket.write('GET / HTTP/1.1\r\n\r\n');
      });
      sockets.push(socket.on('error', () => {}));
    }
    await stepsDone(run, 5);
    assert.ok(connected > strangers / 2, `${connected} connections`);
    const { weightsSha256 } = await run.completed();
    assert.deepEqual(weightsSha256, (await undisturbed(t)).weightsSha256);
    assert.deepEqual((await within(run, 'its end', run.exited)).code, 0);
  });

  test("oversized frames end their connection without changing the run's result", async (t) => {
    const run = await startRun(t, {
      args: [...quick, ...spawnOne, '--carrier', 'inline', '--insecure', '--steps', String(steps)],
    });
    const stranger = new Dealer({ routingId: 'stranger', linger: 0 });
    t.after(() => stranger.close());
    stranger.connect(await run.endpoint());
    const ended = (async () => {
      for await (const { type } of stranger.events) if (type === 'disconnect') return;
    })();
    // Every frame goes in pieces, the longest of 4 MiB; with keys, a piece grows by 64 bytes.
    await stranger.send(Buffer.alloc(4 * 1024 * 1024 + 65));
    await within(run, 'the end of the connection', ended);
    await stepsDone(run, 5);
    const { weightsSha256 } = await run.completed();
    assert.deepEqual(weightsSha256, (await undisturbed(t)).weightsSha256);
  });
});
