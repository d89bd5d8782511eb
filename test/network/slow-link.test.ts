/**
 * A slow link is not a dead one, and neither is a worker that computes or is stopped for a moment.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, test, type TestContext } from 'node:test';
import { connect, listen, type ServerTransport } from '@lockstep/shared';
import { longOnly } from '../support/form.ts';
import { startRun, startWorker } from '../support/harness.ts';
import { freeze, needsProc, thaw, until } from '../support/processes.ts';
import { startProxy } from '../support/proxy.ts';
import { eventsNamed, recipeFile } from '../support/scenarios.ts';

/** Starts a server, and collects in words what its transport tells it. */
async function server(t: TestContext): Promise<{ transport: ServerTransport; received: string[] }> {
  const received: string[] = [];
  const transport = await listen('tcp://127.0.0.1:0');
  transport.serve({
    message: (peer, pieces) =>
      received.push(`${peer} sent ${pieces.reduce((sum, { length }) => sum + length, 0)}`),
    down: (peer) => received.push(`${peer} is down`),
  });
  t.after(() => transport.close(0));
  return { transport, received };
}

/**
 * Starts a process that connects to a server and runs `program` once it is connected; `transport`
 * is its connection. Returns its process ID.
 */
function otherProcess(t: TestContext, endpoint: string, program: string): number {
  const whole = `
    import { connect } from '@lockstep/shared';
    const transport = connect(process.argv[1], 'other', { down() {}, message() {}, up() { ${program} } });
    setInterval(() => transport, 1000);`;
  const args = [
    '--conditions=source',
    '--import',
    'tsx',
    '--input-type=module',
    '-e',
    whole,
    endpoint,
  ];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit'] });
  t.after(() => child.kill('SIGKILL'));
  return child.pid!;
}

// Longer than the time-out of heartbeats (`shared/src/protocol/transport/zmq.ts`).
const longMs = 8000;

describe('slow links', { concurrency: true, skip: needsProc }, () => {
  test('a message slower than the heartbeat timeout arrives, in both directions', async (t) => {
    const { transport, received } = await server(t);
    const proxy = await startProxy(t, transport.endpoint);
    proxy.set({ bytesPerSecond: 1_000_000 });
    const logged: string[] = [];
    const large = new Uint8Array(longMs * 1000).fill(7);
    const worker = connect(proxy.endpoint, 'w', {
      up: () => {
        logged.push('up');
        // A server knows whom it can send to once it has heard the name.
        worker.send([new Uint8Array(1)]);
        worker.send([large]);
      },
      down: () => logged.push('down'),
      message: (pieces) => logged.push(String(Buffer.concat(pieces).equals(large))),
    });
    t.after(() => worker.close(0));
    await until(
      'the first message',
      async () => received.length === 1 && proxy.passedBytes('up') > 10_000,
    );
    transport.send('w', [large]);
    await until('both messages', async () => logged.length >= 2 && received.length >= 2);
    assert.deepEqual(
      [logged, received],
      [
        ['up', 'true'],
        ['w sent 1', `w sent ${large.length}`],
      ],
    );
  });

  test(
    'a run with transfers slower than the heartbeat timeout gives the same weights',
    { skip: longOnly },
    async (t) => {
      const wide = await recipeFile(t, (tiny) => tiny.replaceAll('units: 24', 'units: 250'));
      const args = [
        '--recipe',
        wide,
        '--carrier',
        'inline',
        '--workers',
        '1',
        '--shards',
        '2',
        '--batch-size',
        '16',
        '--grid-every',
        '0',
      ];
      const [slow, fast] = await Promise.all(
        [0, 1].map(() => startRun(t, { args: [...args, '--steps', '1'] })),
      );
      const proxy = await startProxy(t, await slow!.endpoint());
      proxy.set({ bytesPerSecond: 150_000 });
      await startWorker(t, { ...slow!, endpoint: async () => proxy.endpoint }, ['--recipe', wide]);
      await startWorker(t, fast!, ['--recipe', wide]);
      assert.deepEqual(
        (await slow!.completed()).weightsSha256,
        (await fast!.completed()).weightsSha256,
      );
      assert.equal((await eventsNamed(slow!, 'worker-joined')).length, 1);
    },
  );

  test('both sides detect a silent link failure and reconnect afterwards', async (t) => {
    const { transport, received } = await server(t);
    const proxy = await startProxy(t, transport.endpoint);
    const logged: string[] = [];
    const worker = connect(proxy.endpoint, 'w', {
      up: () => {
        logged.push('up');
        worker.send([new Uint8Array(1)]);
      },
      down: () => logged.push('down'),
      message: () => {},
    });
    t.after(() => worker.close(0));
    await until('a message', async () => received.length === 1);
    proxy.set({ swallowing: true });
    await until(
      'a loss on both sides',
      async () => logged.includes('down') && received.includes('w is down'),
    );
    proxy.set({});
    await until('another message', async () => received.at(-1) === 'w sent 1');
    assert.deepEqual(received, ['w sent 1', 'w is down', 'w sent 1']);
  });

  test('a worker whose event loop blocks beyond the heartbeat timeout stays connected', async (t) => {
    const { transport, received } = await server(t);
    const block = `transport.send([Buffer.from('before')]); setTimeout(() => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${longMs});
      transport.send([Buffer.from('after it')]);
    }, 100)`;
    otherProcess(t, transport.endpoint, block);
    await until('two messages', async () => received.length >= 2);
    assert.deepEqual(received, ['other sent 6', 'other sent 8']);
  });

  test('a worker that is stopped for three seconds stays connected', async (t) => {
    const { transport, received } = await server(t);
    const pid = otherProcess(
      t,
      transport.endpoint,
      `setInterval(() => transport.send([Buffer.from('alive')]), 100)`,
    );
    await until('a message', async () => received.length >= 1);
    await freeze(pid);
    await pause(3000);
    const before = received.length;
    transport.send('other', [Buffer.from('for later')]);
    thaw(pid);
    await until('more messages', async () => received.length >= before + 3);
    assert.deepEqual([...new Set(received)], ['other sent 5']);
  });
});
