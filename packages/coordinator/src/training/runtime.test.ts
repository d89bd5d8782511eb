/**
 * The order of a runtime's effects, as `core/events.ts` promises it: one worker, played by frames,
 * and a onEvent that takes notes.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  atOnce,
  createCarriers,
  cut,
  decode,
  encode,
  inlineCarrier,
  LockstepError,
  type Manifests,
  partLength,
  ready,
  type Recipe,
  type ServerEvents,
  systemClock,
  toWorker,
  type Work,
  version,
} from '@lockstep/shared';
import type { Plan } from './core/plan.ts';
import { startOfRun } from './core/cursor.ts';
import type { Batches } from './data/batches.ts';
import type { RunEvent } from '../reporting/run-events.ts';
import { type Ending, Runtime } from './runtime.ts';
import { createModel, type SavedNetwork } from './arithmetic/model.ts';

const length = 4;
const initializer = { kind: 'constant', value: 1 } as const;
const recipe = {
  name: 'r',
  real: { shape: [2, 2], range: [0, 1] },
  networks: { only: () => undefined },
  optimizers: { only: { kind: 'sgd', learningRate: 1 } },
  phases: [{ name: 'p', updates: 'only', inputs: ['real'] }],
} as unknown as Recipe;
const plan: Plan = {
  runId: 'r',
  term: 1,
  run: {
    recipe: { name: 'r', hash: 'a'.repeat(64) },
    seed: 1,
    batchSize: 1,
    shardCount: 1,
    execution: 'graph',
  },
  phases: [{ name: 'p', updates: ['only'], repeat: 1, readsData: true }],
  networks: ['only'],
  totalSteps: 3,
  workersWanted: 1,
  minWorkers: 1,
  joinTimeoutMs: 60_000,
  workerTimeoutMs: 60_000,
  stopTimeoutMs: 25_000,
  checkpointEverySteps: 1,
  checkpointEveryMs: undefined,
  gridEverySteps: 0,
  gridSamples: 1,
  allowMixedNumerics: false,
  auditRate: 0,
  workerCommand: undefined,
};

/**
 * A run with one worker, played by frames, up to its end. `onEvent` hears every event, `answered`
 * when an answer has been handed over. `size`: of the network.
 */
async function played(
  onEvent: (event: RunEvent) => void,
  sent: (type: string) => void,
  until: Batches['until'] = () => undefined,
  {
    size = length,
    answered = () => {},
    isTraced = false,
  }: {
    readonly size?: number;
    readonly answered?: (stop: (reason: string) => void) => void;
    readonly isTraced?: boolean;
  } = {},
): Promise<Ending> {
  let serve!: ServerEvents;
  const send = (header: Record<string, unknown>, flats: Float32Array[] = []): void => {
    const { payload, frames } = atOnce(
      inlineCarrier.pack(
        flats.map((flat) => ({ key: '', version: 0, live: flat, snapshot: () => ready(flat) })),
      ),
    );
    const fence = { runId: 'r', term: 1, peer: 'w', round: 0 };
    serve.message(
      'w',
      cut(
        encode({ ...fence, payload, ...header } as unknown as Parameters<typeof encode>[0], frames),
      ),
    );
  };
  const answer = ({ round, workId, task, shards }: Work): void => {
    const gradient = task === 'gradient';
    const outcomes = gradient ? shards.map((shard) => ({ shard, loss: 1, metrics: {} })) : [];
    const nodes = gradient ? [{ level: 0, index: 0 }] : [];
    send({ type: 'result', round, workId, task, nodes, outcomes, computeSeconds: 0 }, [
      new Float32Array(gradient ? size : length).fill(1),
    ]);
    answered((reason) => runtime.stop({ reason }));
  };
  const emit = (event: RunEvent): void => {
    onEvent(event);
    // Written before anything else happens.
    if (event.do !== 'write-checkpoint') return;
    queueMicrotask(() => {
      runtime.emit({ type: 'checkpoint-taken' });
      runtime.emit({ type: 'checkpoint-settled' });
    });
  };
  const runtime = new Runtime({
    plan,
    start: { cursor: startOfRun, versions: { only: 0 }, gridDue: false },
    recipe,
    batches: { bytes: 4, at: () => ({ gather: (_, memory) => memory }), until },
    transport: {
      endpoint: 'memory',
      serve: (events) => (serve = events),
      send: (_, frames) => {
        const decoded = decode(toWorker, cut(frames));
        assert.ok(decoded.ok);
        sent(decoded.message.type);
        if (decoded.message.type === 'work') queueMicrotask(() => answer(decoded.message as Work));
      },
      close: async () => sent('closed'),
    },
    carriers: createCarriers('inline'),
    restored: undefined,
    createModel: (found) => createModel(recipe, found, 1),
    emit,
    clock: systemClock,
    isTraced,
  });
  send({
    type: 'hello',
    name: 'w',
    host: 'h',
    pid: 1,
    machine: 'm',
    startedMs: 0,
    version,
    backend: 'b',
    device: 'd',
  });
  const parameters = [{ name: 'only/kernel', shape: [size], offset: 0, initializer }];
  const manifests: Manifests = { only: { parameters, length: size, topology: {} } };
  send({ type: 'ready', manifests, fingerprint: 'c'.repeat(64), carrier: 'inline' });
  return runtime.ended;
}

/** The second commit finds that something is wrong. */
async function playedWith(error: Error) {
  const notes: string[] = [];
  const onEvent = ({ do: kind }: RunEvent): void => {
    if (kind !== 'apply-round') return;
    notes.push(kind);
    if (notes.filter((note) => note === kind).length === 2) throw error;
  };
  const ending = await played(onEvent, (type) => notes.push(type));
  return { ending, notes };
}

describe('coordinator runtime', () => {
  test('records a step, then starts its checkpoint, then sends the next work', async () => {
    const notes: string[] = [];
    const copies: { step: number; networks: readonly SavedNetwork[] }[] = [];
    const onEvent = (event: RunEvent): void => {
      if (event.do === 'write-checkpoint')
        copies.push({
          step: event.checkpoint.cursor.step,
          networks: structuredClone(event.networks),
        });
      if (['apply-round', 'complete-step', 'write-checkpoint'].includes(event.do))
        notes.push(event.do);
    };
    assert.equal((await played(onEvent, (type) => notes.push(type))).outcome, 'completed');

    const round = ['work', 'apply-round', 'complete-step'];
    const saved = 'write-checkpoint';
    const expected = [
      'welcome',
      'notice',
      ...round,
      saved,
      ...round,
      saved,
      // The WORK that follows the last round draws a grid.
      'work',
      ...round,
      saved,
      'bye',
      'closed',
    ];
    assert.deepEqual(notes, expected);
    // Each gradient of ones takes one from weights that began at one.
    assert.deepEqual(
      copies.map(({ step, networks }) => [step, networks[0]!.weights[0]]),
      [
        [1, 0],
        [2, -1],
        [3, -2],
      ],
    );
  });

  test("yields during a large network's update, and queues events until it is done", async () => {
    for (const [size, isLarge] of [
      [length, false],
      [partLength * 2 + 1, true],
    ] as const) {
      const notes: string[] = [];
      const onEvent = ({ do: kind }: RunEvent): void =>
        void (kind === 'apply-round' && notes.push(kind));
      const answered = (stop: (reason: string) => void): void => {
        if (notes.includes('answered')) return;
        notes.push('answered');
        // In the middle of the commit of a large network: that commit counts.
        stop('asked to');
        setImmediate(() => notes.push('turn'));
      };
      const { outcome } = await played(onEvent, () => {}, undefined, { size, answered });
      assert.equal(outcome, 'stopped');
      assert.deepEqual(
        notes,
        isLarge ? ['answered', 'turn', 'apply-round'] : ['apply-round', 'answered'],
      );
    }
  });

  test('shuts down cleanly with the code and message of a failed effect', async () => {
    const { ending, notes } = await playedWith(new LockstepError('compute-failed', 'No memory.'));
    assert.deepEqual(ending, { outcome: 'failed', code: 'compute-failed', reason: 'No memory.' });
    assert.deepEqual(notes, [
      'welcome',
      'notice',
      'work',
      'apply-round',
      'work',
      'apply-round',
      'bye',
      'closed',
    ]);
  });

  test('reports out-of-memory with its own code, and other exceptions as bugs', async () => {
    const { ending } = await playedWith(new RangeError('Array buffer allocation failed'));
    assert.equal(ending.code, 'compute-failed');
    assert.match(
      ending.reason,
      /^Out of memory: an allocation failed \(Array buffer allocation failed\)\. Free/,
    );
    const bug = new TypeError('x is not a function');
    const second = await playedWith(bug);
    assert.deepEqual(second.ending, { outcome: 'failed', reason: 'x is not a function', bug });
    assert.deepEqual(second.notes.slice(-2), ['bye', 'closed']);
  });

  test('traces every effect of the first steps, and none of a run without --trace', async () => {
    for (const isTraced of [true, false]) {
      const traced = new Set<boolean | 'send'>();
      const onEvent = (event: RunEvent): void => {
        if (event.do === 'trace-effect') traced.add(event.isSampled);
        else if (event.do === 'trace-send') traced.add('send');
      };
      await played(onEvent, () => {}, undefined, { isTraced });
      assert.deepEqual(traced, new Set(isTraced ? [true, 'send'] : []));
    }
  });

  test('completes the shutdown even if an effect fails during it', async () => {
    const error = new LockstepError('compute-failed', 'No memory.');
    const notes: string[] = [];
    let checkpoints = 0;
    const ending = await played(
      (event) => {
        if (event.do === 'write-checkpoint' && (checkpoints += 1) === 3) throw error;
      },
      (type) => notes.push(type),
    );
    assert.deepEqual(ending, { outcome: 'failed', code: 'compute-failed', reason: 'No memory.' });
    assert.deepEqual(notes.slice(-2), ['bye', 'closed']);
  });

  test('waits for the next batch after a commit, and counts that as data time', async () => {
    const notes: string[] = [];
    let arrive = (): void => {};
    let waits = 0;
    const until = (): Promise<void> | undefined => {
      if ((waits += 1) !== 1) return undefined;
      notes.push('waiting');
      // Whatever does not wait gets ahead in these turns.
      void turns(20).then(() => {
        notes.push('there');
        arrive();
      });
      return new Promise((resolve) => (arrive = resolve));
    };
    const onEvent = (event: RunEvent): void => {
      const isWait = event.do === 'spend-time' && event.part === 'data' && notes.at(-1) === 'there';
      if (event.do === 'apply-round' || event.do === 'complete-step' || isWait)
        notes.push(event.do);
    };
    assert.equal((await played(onEvent, (type) => notes.push(type), until)).outcome, 'completed');
    assert.deepEqual(notes.slice(0, 9), [
      'welcome',
      'notice',
      'work',
      'waiting',
      'apply-round',
      'there',
      'spend-time',
      'complete-step',
      'work',
    ]);
  });

  test('ends the run on unreadable samples without counting the round as committed', async () => {
    const notes: string[] = [];
    const error = new LockstepError(
      'data-invalid',
      'images.bin: the disk reports an input/output error.',
    );
    const ending = await played(
      (event) => void (event.do === 'complete-step' && notes.push(event.do)),
      (type) => notes.push(type),
      () => Promise.reject(error),
    );
    assert.deepEqual(ending, { outcome: 'failed', code: 'data-invalid', reason: error.message });
    assert.deepEqual(notes, ['welcome', 'notice', 'work', 'bye', 'closed']);
  });
});

/** Turns of the event loop. */
async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn += 1) await nextTurn();
}
