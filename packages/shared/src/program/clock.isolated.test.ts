import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { systemClock } from './clock.ts';

describe('systemClock', () => {
  test("waits longer than Node's limit of 24.8 days", (t) => {
    const delays: number[] = [];
    const due: (() => void)[] = [];
    t.mock.method(globalThis, 'setTimeout', (next: () => void, ms: number) => {
      delays.push(ms);
      due.push(next);
    });
    let hasRun = false;
    systemClock.after(2 ** 31 + 9, () => (hasRun = true));
    due[0]!();
    assert.deepEqual([delays, hasRun], [[2 ** 31 - 1, 10], false]);
    due[1]!();
    assert.ok(hasRun);
  });
});
