/** What is usual, what is late, who is slow. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { median } from '@lockstep/shared';
import { lateAfterMs, learn } from './pace.ts';
import type { Pace, WorkerPace } from './state.ts';

const fresh = (): WorkerPace => ({ measured: 1, slowness: 1, compileMs: 0, recent: [] });

function learnAll(pace: Pace, worker: WorkerPace, times: readonly number[], counts = true): void {
  for (const msPerShard of times) learn(pace, worker, { kind: 0, msPerShard, counts });
}

describe('adaptive straggler timeout', () => {
  test('uses the median and median deviation of the last 64 answers', () => {
    fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 4, maxLength: 200 }),
        (times) => {
          const pace: Pace = new Map();
          learnAll(pace, fresh(), times);
          const last = times.slice(-64);
          const usual = median(last);
          const deviation = median(last.map((time) => Math.abs(time - usual)));
          assert.equal(
            lateAfterMs(pace, 0, 1000),
            1000 * Math.max(2 * usual, usual + 6 * deviation),
          );
        },
      ),
    );
  });

  test('flags nothing until a few answers of that kind of work are known', () => {
    const pace: Pace = new Map();
    learnAll(pace, fresh(), [100, 100, 100]);
    assert.equal(lateAfterMs(pace, 0, 1), undefined);
    learnAll(pace, fresh(), [100]);
    assert.equal(lateAfterMs(pace, 0, 1), 200);
    assert.equal(lateAfterMs(pace, 0, 3), 600, 'three shards take three times as long');
    assert.equal(lateAfterMs(pace, 1, 1), undefined);
  });

  test('rises when latency varies, and never falls below its floor', () => {
    const pace: Pace = new Map();
    learnAll(pace, fresh(), [60, 80, 100, 120, 140]);
    assert.equal(lateAfterMs(pace, 0, 1), 100 + 6 * 20);
    const quick: Pace = new Map();
    learnAll(quick, fresh(), [1, 1, 1, 1]);
    assert.equal(lateAfterMs(quick, 0, 1), 50);
  });

  test('is not raised by late answers', () => {
    const pace: Pace = new Map();
    learnAll(pace, fresh(), [100, 100, 100, 100]);
    learnAll(
      pace,
      fresh(),
      Array.from({ length: 50 }, () => 3000),
      false,
    );
    assert.equal(lateAfterMs(pace, 0, 1), 200);
  });

  test('marks a worker slow after a few answers, and fast again after a few more', () => {
    const pace: Pace = new Map();
    learnAll(
      pace,
      fresh(),
      Array.from({ length: 64 }, () => 100),
    );
    const worker = fresh();
    learnAll(
      pace,
      worker,
      Array.from({ length: 5 }, () => 500),
      false,
    );
    assert.equal(worker.measured, 5);
    learnAll(
      pace,
      worker,
      Array.from({ length: 5 }, () => 100),
    );
    assert.equal(worker.measured, 1);
  });

  test('does not mark a worker slow for occasional pauses', () => {
    const pace: Pace = new Map();
    learnAll(pace, fresh(), [10, 10, 10, 10]);
    const worker = fresh();
    for (let pause = 0; pause < 10; pause += 1) {
      learnAll(pace, worker, [10, 10, 10]);
      learnAll(pace, worker, [3000], false);
    }
    assert.equal(worker.measured, 1);
  });

  test('keeps a bounded history', () => {
    const pace: Pace = new Map();
    const worker = fresh();
    learnAll(
      pace,
      worker,
      Array.from({ length: 10_000 }, () => 10),
    );
    assert.deepEqual([pace.get(0)!.length, worker.recent.length], [64, 5]);
  });
});
