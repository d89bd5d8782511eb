/** What is usual, what is late, who is slow. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { lateAfterMs, learn, median } from './pace.ts';
import type { Pace, WorkerPace } from './state.ts';

const fresh = (): WorkerPace => ({ measured: 1, slowness: 1, compileMs: 0, recent: [] });

function learnAll(pace: Pace, worker: WorkerPace, times: readonly number[], counts = true): void {
  for (const msPerShard of times) learn(pace, worker, { kind: 0, msPerShard, counts });
}

describe('pace', () => {
  test('what is usual, and how far times are from it, are medians of the last 64 answers', () => {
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

  test('nothing is late before a few answers have shown what is usual, for each kind of work apart', () => {
    const pace: Pace = new Map();
    learnAll(pace, fresh(), [100, 100, 100]);
    assert.equal(lateAfterMs(pace, 0, 1), undefined);
    learnAll(pace, fresh(), [100]);
    assert.equal(lateAfterMs(pace, 0, 1), 200);
    assert.equal(lateAfterMs(pace, 0, 3), 600, 'three shards take three times as long');
    assert.equal(lateAfterMs(pace, 1, 1), undefined);
  });

  test('where times vary, more is waited for; where they are tiny, never less than the floor', () => {
    const pace: Pace = new Map();
    learnAll(pace, fresh(), [60, 80, 100, 120, 140]);
    assert.equal(lateAfterMs(pace, 0, 1), 100 + 6 * 20);
    const quick: Pace = new Map();
    learnAll(quick, fresh(), [1, 1, 1, 1]);
    assert.equal(lateAfterMs(quick, 0, 1), 50);
  });

  test('answers that came too late do not make lateness usual', () => {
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

  test('a worker is known as slow after a few answers, and as fast again after a few more', () => {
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

  test('one that pauses now and then is not slow', () => {
    const pace: Pace = new Map();
    learnAll(pace, fresh(), [10, 10, 10, 10]);
    const worker = fresh();
    for (let pause = 0; pause < 10; pause += 1) {
      learnAll(pace, worker, [10, 10, 10]);
      learnAll(pace, worker, [3000], false);
    }
    assert.equal(worker.measured, 1);
  });

  test('what is kept is bounded', () => {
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
