/**
 * Hostile frames against real processes: a run that trains on, and workers that are told nonsense.
 * Every frame of one process is tested in `frames.test.ts`.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  connect,
  decode,
  encode,
  errorTable,
  type Fence,
  listen,
  toCoordinator as schema,
  toWorker as workerSchema,
} from '@lockstep/shared';
import { loadRecipe } from '@lockstep/models';
import { endless, type Run, start, startRun, tinyRecipe, within } from '../../support/harness.ts';
import { assertUndisturbedSteps, quick, spawnTwo, stepsDone } from '../../support/scenarios.ts';
import { chance, hostile } from './hostile-frames.ts';
import { helloOf, toCoordinator, toWorker } from './messages.ts';
import { isLong } from '../../support/form.ts';

const strangers = 4;
/**
 * Number of hostile messages that each peer sends. On a busy machine most of them wait unread, at 8
 * KB each: with 20,000 that was more memory than the test allows.
 */
const framesEach = isLong ? 4000 : 500;
/** Number of messages sent at once. More would fill the queue of a socket, which drops them. */
const burst = 8;
const steps = 200;
/** Number of hostile messages that one worker gets. */
const messagesEach = 200;

/**
 * Plays a worker that says HELLO, and from then on nonsense with the fence of the run. Resolves
 * when all is said.
 */
async function attack(t: TestContext, endpoint: string, peer: string, seed: number): Promise<void> {
  const by = chance(seed);
  let fence: Fence | undefined;
  const hello = (): void => {
    const { message, frames } = helloOf(peer);
    transport.send(encode(message, frames));
  };
  const transport = connect(endpoint, peer, {
    up: hello,
    down: () => {},
    message(pieces) {
      const decoded = decode(workerSchema, pieces);
      if (!decoded.ok) return;
      const { runId, term, round } = decoded.message;
      fence = { runId, term, peer, round };
    },
  });
  t.after(() => transport.close(0));
  for (let sent = 0; sent < framesEach; sent += 1) {
    if (sent % burst === 0) await sleep(1);
    if (sent % 50 === 0) hello();
    const { message, frames } = toCoordinator(
      fence ?? { runId: 'r', term: 1, peer, round: 0 },
      { id: by.below(100), shards: [0] },
      by,
    );
    transport.send(hostile(message, frames, by));
  }
}

/** Leaves out V8's young generation, which Node 24 grows by 100 MB in any busy process. */
const residentBytes = async (run: Run): Promise<number> => {
  const text = await (await fetch(`${await run.metricsUrl()}/metrics`)).text();
  const resident = /^process_resident_memory_bytes (\S+)$/m.exec(text)!;
  const young = /^nodejs_heap_space_size_total_bytes\{space="new"\} (\S+)$/m.exec(text)!;
  return Number(resident[1]) - Number(young[1]);
};

describe('hostile frames and real processes', { concurrency: false }, () => {
  test('a run flooded with garbage trains to the same weights', async (t) => {
    const run = await startRun(t, {
      args: [...quick, ...spawnTwo, '--carrier', 'inline', '--insecure', ...endless],
    });
    await stepsDone(run, 2);
    const before = await residentBytes(run);
    const endpoint = await run.endpoint();
    await Promise.all(
      Array.from({ length: strangers }, (_, index) =>
        attack(t, endpoint, `stranger-${index}`, index + 1),
      ),
    );
    const done = (await run.losses()).length;
    await stepsDone(run, Math.max(done + 5, steps));
    const growthMiB = ((await residentBytes(run)) - before) / 2 ** 20;
    assert.ok(growthMiB < 256, `memory grew by ${growthMiB} MiB`);
    assert.equal(run.child.exitCode, null);
    await assertUndisturbedSteps(t, run);
  });

  test('a worker sent garbage continues, or exits with a documented code', async (t) => {
    const codes: ReadonlySet<number | null> = new Set([
      0,
      ...Object.values(errorTable).map(({ exitCode }) => exitCode),
    ]);
    for (let seed = 1; seed <= (isLong ? 40 : 5); seed += 1) {
      const transport = await rogueCoordinator(t, seed);
      const worker = start(t, 'worker', [
        '--connect',
        transport,
        '--backend',
        'jit',
        '--recipe',
        tinyRecipe,
        '--reconnect-timeout',
        '5',
      ]);
      const { code, signal } = await within(worker, 'its end', worker.exited);
      assert.ok(codes.has(code), `exit ${code ?? signal} after seed ${seed}: ${worker.output()}`);
      assert.doesNotMatch(worker.output(), /bug in Lockstep/);
    }
  });
});

/**
 * Starts a false coordinator: it welcomes a worker to a run of the tiny recipe, sends it nonsense
 * once it is ready, and falls silent.
 */
async function rogueCoordinator(t: TestContext, seed: number): Promise<string> {
  const by = chance(seed);
  const { recipe, hash } = await loadRecipe(tinyRecipe);
  const run = {
    recipe: { name: recipe.name, hash },
    seed: 1,
    batchSize: 8,
    shardCount: 4,
    execution: 'graph',
  } as const;
  const transport = await listen('tcp://127.0.0.1:0');
  t.after(() => transport.close(0));
  transport.serve({
    message(peer, pieces) {
      const decoded = decode(schema, pieces);
      const fence = { runId: 'r', term: 1, peer, round: 0 };
      if (!decoded.ok) return;
      if (decoded.message.type === 'hello')
        transport.send(peer, encode({ type: 'welcome', ...fence, run }));
      if (decoded.message.type !== 'ready') return;
      for (let sent = 1; sent <= messagesEach; sent += 1) {
        const { message, frames } = toWorker(fence, sent, by);
        transport.send(peer, hostile(message, frames, by));
      }
      // Reads on for a second: libzmq ends the process if a connection breaks whose socket is
      // closed and lingers (libzmq#4364).
      void sleep(1000).then(() => transport.close(0));
    },
    down: () => {},
  });
  return transport.endpoint;
}
