import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Clock, Logger } from '@lockstep/shared';
import type { State, Worker } from '../training/core/state.ts';
import { createProgress, type Progress } from './progress.ts';
import { type ProgressOptions, reportProgress } from './report-progress.ts';
import { createThroughput } from './throughput.ts';
import { createStallWatch, describeStall } from './stall.ts';

/** Time that a test moves. */
function createClock() {
  let nowMs = 0;
  let timers: { readonly atMs: number; readonly callback: () => void }[] = [];
  let armed = 0;
  const clock: Clock = {
    nowMs: () => nowMs,
    after(delayMs, callback) {
      armed += 1;
      const timer = { atMs: nowMs + delayMs, callback };
      timers.push(timer);
      return { cancel: () => void (timers = timers.filter((each) => each !== timer)) };
    },
  };
  return {
    clock,
    armed: () => armed,
    pending: () => timers.length,
    advance(byMs: number) {
      const untilMs = nowMs + byMs;
      for (;;) {
        const next = timers
          .filter(({ atMs }) => atMs <= untilMs)
          .toSorted((a, b) => a.atMs - b.atMs)[0];
        if (next === undefined) break;
        timers = timers.filter((each) => each !== next);
        nowMs = next.atMs;
        next.callback();
      }
      nowMs = untilMs;
    },
  };
}

const workersOf = (stages: Readonly<Record<string, string>>) =>
  new Map(
    Object.entries(stages).map(([name, stage]) => [
      name,
      { name, isReady: true, work: stage === 'working' ? { shards: [0] } : undefined },
    ]),
  ) as unknown as State['workers'];
const stateOf = (stage: State['stage'], stages: Readonly<Record<string, string>>) =>
  ({
    stage,
    workers: workersOf(stages),
    cursor: { step: 7 },
    givenUp: [],
    plan: { run: { shardCount: 2 }, workersWanted: 2 },
  }) as unknown as State;
const listenWith = (parts: Partial<ProgressOptions>) =>
  reportProgress(
    {
      plan: {
        phases: [],
        run: { batchSize: 4 },
        totalSteps: 100,
        workersWanted: 2,
        minWorkers: 1,
        workerCommand: 'worker',
      },
      recipe: { real: { shape: [1], range: [0, 1] } },
      dataset: { count: 100, fields: [] },
      log: { info: () => {} },
      ...parts,
    } as unknown as ProgressOptions,
    createThroughput((steps) => 4 * steps, parts.clock!.nowMs),
  ).onEvent!;

describe('stall indicator', () => {
  test('shows which workers a stalled run waits for, and for how long', () => {
    const time = createClock();
    const written: string[] = [];
    const terminal = {
      isTTY: true,
      columns: 80,
      write: (text: string) => written.push(text),
      on: () => {},
      off: () => {},
    };
    const progress = createProgress({ terminal, log: () => {}, start: { step: 0, nowMs: 0 } });
    const state = stateOf('training', { 'local-0': 'idle', 'local-1': 'working' });
    const emit = listenWith({ progress, clock: time.clock });
    const last = (): string => written.at(-1)!;
    emit({ do: 'begin', task: 'gradient', cursor: state.cursor });
    emit({ do: 'change-state', state });
    time.advance(1999);
    assert.equal(written.length, 1);
    time.advance(1);
    assert.match(last(), /waiting for local-1 \(2 s\) {2}step 7\/100/);
    time.advance(10_000);
    assert.match(last(), /waiting for local-1 \(12 s\)/);
    assert.equal(written.length, 12);
    emit({
      do: 'measure',
      worker: 'local-1',
      task: 'gradient',
      phase: 0,
      shards: 1,
      answerSeconds: 0,
      computeSeconds: 12,
      counts: true,
    });
    time.advance(100);
    emit({ do: 'change-state', state });
    assert.doesNotMatch(last(), /waiting/);
    emit({ do: 'await-samples', atMs: 0 });
    time.advance(5000);
    assert.match(last(), /waiting for samples \(5 s\)/);
    emit({ do: 'change-state', state: Object.assign(state, { stage: 'ended' }) });
    assert.equal(time.pending(), 0);
  });

  test('starts no timer for answers after the run has ended', () => {
    const time = createClock();
    const emit = listenWith({
      progress: { update: () => {} } as unknown as Progress,
      clock: time.clock,
    });
    // As the core does, which changes its state in place.
    const state = stateOf('gathering', { 'local-0': 'working' });
    const answer = {
      do: 'measure',
      worker: 'local-0',
      task: 'gradient',
      phase: 0,
      shards: 1,
      answerSeconds: 1,
      computeSeconds: 1,
    } as const;
    for (const stage of ['gathering', 'training', 'ended', 'ended'] as const) {
      emit({ ...answer, counts: false });
      state.stage = stage;
      emit({ do: 'change-state', state });
    }
    assert.equal(time.pending(), 0);
  });

  test('logs once which workers take long to prepare', () => {
    const time = createClock();
    const lines: string[] = [];
    const log = { info: (line: string) => void lines.push(line) } as unknown as Logger;
    const emit = listenWith({
      clock: time.clock,
      log,
      progress: { update: () => {} } as unknown as Progress,
    });
    const gathering = stateOf('gathering', {});
    emit({ do: 'change-state', state: gathering });
    time.advance(60_000);
    assert.equal(lines.length, 1);
    for (const name of ['a', 'b'])
      gathering.workers.set(name, { name, isReady: false } as unknown as Worker);
    time.advance(60_000);
    assert.match(lines[1]!, /^Connected, and still compiling .*: a, b\.$/);
    assert.equal(lines.length, 2);
    emit({ do: 'change-state', state: Object.assign(gathering, { stage: 'ended' }) });
    assert.equal(time.pending(), 0);
  });

  test('uses one timer and draws nothing while the run is healthy', () => {
    const time = createClock();
    const watch = createStallWatch(time.clock, () => assert.fail('there is no stall'));
    for (let round = 0; round < 10_000; round += 1) {
      watch.moved();
      time.advance(1);
    }
    assert.ok(time.armed() <= 7, `${time.armed()} timers in ten seconds`);
    watch.close();
    assert.equal(time.pending(), 0);
  });

  test('stops drawing once closed, even from within a draw', () => {
    const time = createClock();
    let draws = 0;
    const watch = createStallWatch(time.clock, () => {
      draws += 1;
      watch.close();
    });
    watch.moved();
    time.advance(60_000);
    assert.equal(draws, 1);
    assert.equal(time.pending(), 0);
  });

  test('lists at most three names, or says that workers are missing', () => {
    const busy = Object.fromEntries(
      Array.from({ length: 8 }, (_, index) => [`w${index}`, 'working']),
    );
    assert.equal(
      describeStall(stateOf('training', busy), 61_000, 100),
      'waiting for w0, w1, w2 and 5 more (1 min 01 s)',
    );
    assert.equal(describeStall(stateOf('starved', {}), 3000, 100), 'waiting for workers (3 s)');
    assert.equal(describeStall(stateOf('training', { a: 'idle' }), 3000, 100), undefined);
  });

  test('does not mistake long rounds for a stall, and names other slow tasks', () => {
    const state = stateOf('training', { a: 'working' });
    assert.equal(describeStall(state, 9000, 5000), undefined);
    assert.equal(describeStall(state, 15_000, 5000), 'waiting for a (15 s)');
    assert.equal(describeStall(state, 9000, undefined), 'first step on a (9 s)');
    assert.equal(
      describeStall(Object.assign(state, { task: { kind: 'generate' } }), 40_000, 5000),
      'generating on a (40 s)',
    );
  });
});
