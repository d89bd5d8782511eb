import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  atOnce,
  type ClientEvents,
  createLogger,
  cut,
  decode,
  encode,
  type Frames,
  inlineCarrier,
  type Message,
  notRounded,
  partLength,
  ready,
  type RunSettings,
  silentLogger,
  systemClock,
  type ToCoordinator,
  toCoordinator,
} from '@lockstep/shared';
import type { Compute } from './compute/compute-interface.ts';
import { createJobs } from './compute/jobs.ts';
import type { Mesh } from './mesh/mesh.ts';
import { noObserver } from './metrics/observer.ts';
import { runWorker } from './runtime.ts';
import { noSharing } from './wire/testing.ts';

const run: RunSettings = {
  recipe: { name: 'r', hash: 'a'.repeat(64) },
  seed: 1,
  batchSize: 1,
  shardCount: 1,
  execution: 'graph',
};

/** Computes a gradient of ones of this length, and notes which weights it was given. */
function computeOnes(length: number, note: (what: string) => void): Compute {
  const initializer = { kind: 'constant', value: 1 } as const;
  return {
    manifests: {
      only: {
        parameters: [{ name: 'only/kernel', shape: [length], offset: 0, initializer }],
        length,
        topology: {},
      },
    },
    longestGradient: length,
    rounded: [notRounded],
    setWeights: (_, version, flat) => note(`weights ${version}: ${flat[0]} to ${flat.at(-1)}`),
    gradient: async () => ({
      nodes: [{ level: 0, index: 0 }],
      outcomes: [{ shard: 0, loss: 1, metrics: {} }],
      flats: [new Float32Array(length).fill(1)],
    }),
    workAhead: () => {},
    generate: () => assert.fail('no images are asked for'),
    evaluate: () => assert.fail('nothing is evaluated'),
    replay: () => assert.fail('nothing is replayed'),
    fingerprint: async () => 'b'.repeat(64),
    dispose: () => {},
  };
}

test('a worker processes long tensors in chunks, yielding and queueing other messages', async () => {
  for (const [length, isLong] of [
    [4, false],
    [4 * partLength + 1, true],
  ] as const) {
    const notes: string[] = [];
    let turns = 0;
    let events!: ClientEvents;
    const fence = { runId: 'r', term: 1, peer: 'w', round: 0 };
    const emit = (message: object, frames: Frames = []): void =>
      events.message(cut(encode({ ...fence, ...message } as unknown as Message, frames)));
    const count = (): void => {
      turns += 1;
      if (turns < 1000) setImmediate(count);
    };
    const work = (): void => {
      const flat = Float32Array.from({ length }, (_, index) => index / length);
      const packed = atOnce(
        inlineCarrier.pack([{ key: 'only', version: 1, live: flat, snapshot: () => ready(flat) }]),
      );
      const order = {
        workId: 1,
        task: 'gradient',
        phase: 0,
        shards: [0],
        versions: { only: 1 },
        sends: ['only'],
        sampleBytes: 0,
      };
      setImmediate(count);
      emit({ type: 'work', ...order, payload: packed.payload }, packed.frames);
      notes.push(`${turns} turns`);
      emit({ type: 'bye', ended: true, reason: 'over' });
    };
    const answer = (message: ToCoordinator): void => {
      notes.push(message.type);
      if (message.type === 'hello') emit({ type: 'welcome', run });
      if (message.type === 'ready') work();
    };
    const outcome = await runWorker({
      endpoint: 'memory',
      connect: (served) => {
        events = served;
        setImmediate(served.up);
        const send = (frames: Frames): void => {
          const decoded = decode(toCoordinator, cut(frames));
          assert.ok(decoded.ok);
          answer(decoded.message);
        };
        return { send, close: async () => {} };
      },
      identity: {
        peer: 'w',
        name: 'w',
        host: 'h',
        pid: 1,
        machine: 'm',
        startedMs: 0,
        backend: 'b',
        device: 'd',
      },
      reconnectTimeoutMs: 60_000,
      stopTimeoutMs: 5000,
      sharing: noSharing,
      openMesh: () => assert.fail('the run is no mesh'),
      createCompute: async () => computeOnes(length, (what) => notes.push(what)),
      clock: systemClock,
      log: createLogger({ level: 'error' }),
      stopRequested: new Promise(() => {}),
    });
    assert.deepEqual(outcome, { reason: 'over' });
    assert.deepEqual(notes.slice(0, 3), ['hello', 'ready', '0 turns']);
    assert.equal(turns > 2, isLong, `${turns} turns`);
  }
});

test('a worker that ends while it builds its networks leaves no port of a mesh open', async () => {
  let isOpen = true;
  await new Promise((prepared) => {
    const jobs = createJobs({
      createCompute: async () => computeOnes(4, () => {}),
      openMesh: async () => ({ close: async () => void (isOpen = false) }) as unknown as Mesh,
      beginTransfer: () => assert.fail('no model is sent'),
      answerMemory: () => undefined,
      clock: systemClock,
      log: silentLogger,
      observer: noObserver,
      emit: prepared,
    });
    jobs.prepare({ ...run, isMesh: true });
    void jobs.close();
  });
  assert.equal(isOpen, false);
});
