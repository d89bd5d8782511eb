/** Supervision, with processes and a clock that are played. */
import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { describe, test } from 'node:test';
import { type Failure, printed } from '@lockstep/shared';
import { startLocalWorkers } from './processes.ts';
import type { End } from './worker-process.ts';

const crash: End = { code: null, how: 'SIGABRT', failure: undefined, lastLines: "'Aborted'" };
const terminated: End = { code: 21, how: 'exit code 21', failure: undefined };
const interrupted: End = { code: 0, how: 'exit code 0', failure: undefined };

/** Workers whose lives the test ends. */
function supervised(count = 1, minWorkers = 1) {
  let isRunEnding = false;
  let nowMs = 0;
  let timers: { atMs: number; callback: () => void }[] = [];
  const lives: { pid: number; end: (end: End) => void }[] = [];
  const logged: string[] = [];
  const failures: Failure[] = [];
  const givenUp: Failure[] = [];
  const clock = {
    nowMs: () => nowMs,
    after(delayMs: number, callback: () => void) {
      const timer = { atMs: nowMs + delayMs, callback };
      timers.push(timer);
      return { cancel: () => void (timers = timers.filter((each) => each !== timer)) };
    },
  };
  const worker = { args: [], environment: {}, input: undefined, core: undefined };
  const options = {
    workers: Array.from({ length: count }, (_, index) => ({ ...worker, name: `local-${index}` })),
    gaveUpOne: (failure: Failure) => givenUp.push(failure),
    launcher: [],
    logDirectory: '/logs',
    gaveUp: (failure: Failure) => failures.push(failure),
    minWorkers,
    isRunEnding: () => isRunEnding,
    clock,
  };
  const workers = startLocalWorkers(
    { ...options, logLine: (sentence) => logged.push(printed(sentence)) },
    (_worker, _launcher, _log, _say, ended) => {
      const pid = 100 + lives.length;
      const life = { pid, end: ended };
      lives.push(life);
      return {
        pid,
        unref() {},
        letGo: () => {},
        kill: () => ended({ ...crash, how: 'SIGKILL' }),
        exited: Promise.resolve(),
      };
    },
  );
  return {
    logged,
    failures,
    givenUp,
    lives,
    end: () => lives.at(-1)!.end(crash),
    pass(ms: number) {
      const untilMs = nowMs + ms;
      for (;;) {
        const next = timers.toSorted((a, b) => a.atMs - b.atMs)[0];
        if (next === undefined || next.atMs > untilMs) break;
        timers = timers.filter((each) => each !== next);
        nowMs = next.atMs;
        next.callback();
      }
      nowMs = untilMs;
    },
    takesPart: (shardsCommitted = 0, isReady = true) =>
      workers.watch([{ host: hostname(), pid: lives.at(-1)!.pid, isReady, shardsCommitted }]),
    stopRun: () => void (isRunEnding = true),
    isAway: () => workers.watch([]),
  };
}

describe('supervision of local workers', () => {
  test('gives up after six restarts of a worker that never contributes', () => {
    const { logged, failures, lives, end, pass, takesPart } = supervised();
    for (let life = 0; life < 7; life += 1) {
      takesPart();
      pass(31_000);
      end();
      pass(30_000);
    }
    assert.equal(lives.length, 7);
    assert.match(
      failures[0]!.reason,
      /^Worker local-0 cannot run \(SIGABRT\)\. Its log \([/\\]logs[/\\]local-0\.log\) ends with 'Aborted'\.$/,
    );
    assert.equal(logged.length, 6);
  });

  for (const end of [terminated, interrupted])
    test(`restarts the sole worker after it was stopped with ${end.how}`, () => {
      const { failures, logged, lives, pass } = supervised();
      lives[0]!.end(end);
      pass(250);
      assert.deepEqual([lives.length, failures], [2, []]);
      assert.match(logged.join(), /^Worker local-0 was stopped, but the run needs it/);
    });

  test('restarts only those stopped workers that --min-workers needs', () => {
    const { failures, givenUp, lives, pass } = supervised(3, 2);
    for (const { end } of lives) end(terminated);
    pass(250);
    assert.deepEqual([lives.length, givenUp.length, failures], [5, 1, []]);
  });

  test('restarts no stopped worker if the signal reaches the coordinator just after it', () => {
    const { failures, logged, lives, pass, stopRun } = supervised();
    lives[0]!.end(terminated);
    stopRun();
    pass(600_000);
    assert.deepEqual([lives.length, failures, logged], [1, [], []]);
  });

  test('gives up a worker that is always stopped before it contributes', () => {
    const { failures, lives, pass } = supervised();
    for (let life = 0; life < 7; life += 1) {
      lives[life]!.end(terminated);
      pass(30_000);
    }
    assert.equal(lives.length, 7);
    assert.equal(
      failures[0]!.reason,
      'Worker local-0 has ended (exit code 21). Somebody has stopped it.',
    );
  });

  test('notifies the run of each worker that will not return, also after Ctrl-C', () => {
    const { failures, givenUp, lives } = supervised(3);
    const failure = { code: 'address-in-use', reason: 'The port is taken.' } as const;
    lives[0]!.end({ code: 6, how: 'exit code 6', failure });
    lives[1]!.end({ code: 0, how: 'exit code 0', failure: undefined });
    assert.deepEqual(
      givenUp.map(({ reason }) => reason),
      [failure.reason, 'Worker local-1 has ended (exit code 0). Somebody has stopped it.'],
    );
    assert.deepEqual(failures, []);
  });

  test('reports an out-of-memory worker, and restarts it only if it had computed', () => {
    const { logged, givenUp, lives, pass, takesPart } = supervised(2);
    takesPart(1);
    const killed = { ...crash, how: 'killed for lack of memory', lackedMemory: true };
    lives[1]!.end(killed);
    pass(250);
    lives[2]!.end(killed);
    pass(60_000);
    assert.deepEqual([lives.length, givenUp.length, logged.length], [3, 1, 2]);
    for (const sentence of logged)
      assert.match(
        sentence,
        /^Worker local-1 ended \(killed for lack of memory\).* lower --workers/,
      );
  });

  test('gives the last worker that lacks memory one more try, and names --shards', () => {
    const { failures, lives, pass } = supervised();
    for (const life of [0, 1]) {
      lives[life]!.end({ ...crash, how: 'killed for lack of memory', lackedMemory: true });
      pass(1000);
    }
    assert.equal(lives.length, 2);
    assert.match(JSON.stringify(failures), /memory limit.* more --shards/);
  });

  test('names a limit on processes, and does not start the worker again', () => {
    const { logged, lives, pass } = supervised(2);
    lives[1]!.end({ ...crash, processLimit: 'the limit of 40' });
    pass(60_000);
    assert.equal(lives.length, 2);
    assert.match(logged[0]!, /not started again\. Raise the limit of 40, .* lower --workers/);
  });

  test('restarts a contributing worker indefinitely, with exponential backoff', () => {
    const { logged, failures, lives, end, pass, takesPart } = supervised();
    for (let life = 0; life < 20; life += 1) {
      takesPart(1);
      pass(1000);
      end();
      pass(30_000);
    }
    assert.deepEqual(failures, []);
    assert.equal(lives.length, 21);
    assert.match(logged[0]!, / in 0\.25 s\.$/);
    assert.match(logged[9]!, / in 30 s\.$/);
    takesPart(1);
    pass(300_000);
    end();
    assert.match(logged.at(-1)!, / in 0\.25 s\.$/);
  });

  test('kills and restarts a dropped worker that does not reconnect', () => {
    const { logged, lives, pass, takesPart, isAway } = supervised();
    takesPart();
    pass(1_000_000);
    isAway();
    pass(4000);
    takesPart();
    pass(1_000_000);
    assert.deepEqual(logged, [], 'one that comes back is left alone');
    isAway();
    pass(5250);
    assert.deepEqual(logged, [
      'Worker local-0 has not said anything for 5 s; killing it.',
      'Worker local-0 ended (SIGKILL); starting it again in 0.25 s.',
    ]);
    assert.equal(lives.length, 2);
  });

  test('grants the startup timeout to a worker that disconnects while preparing', () => {
    const { logged, pass, takesPart, isAway } = supervised();
    takesPart(0, false);
    isAway();
    pass(119_000);
    assert.deepEqual(logged, []);
    pass(1000);
    assert.match(logged[0]!, /^Worker local-0 has not said anything for 120 s; killing it\.$/);
  });

  test('kills a worker that never sends HELLO', () => {
    const { logged, pass } = supervised();
    pass(119_000);
    assert.deepEqual(logged, []);
    pass(1000);
    assert.match(logged[0]!, /^Worker local-0 has not said anything for 120 s; killing it\.$/);
  });
});
