import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { LossLine } from '../storage/run/line-files.ts';
import { createLossLines } from './loss-lines.ts';

/** Returns the lines after a loan of three steps, and what was done to the file since. */
function afterLoan() {
  const calls: string[] = [];
  const lines = createLossLines({
    appendLoss: ({ step }) => void calls.push(`add ${step}`),
    removeLossesAfter: (step) => void calls.push(`cut after ${step}`),
  });
  const add = (step: number, loss: number, isLent = true): boolean =>
    lines.add({ step, loss: { fit: loss } } as unknown as LossLine, isLent);
  for (const step of [1, 2, 3]) add(step, step);
  calls.length = 0;
  return { ...lines, add, calls };
}

describe('losses.jsonl', () => {
  test('is unchanged when repeated steps give the same losses', () => {
    const { add, confirm, calls } = afterLoan();
    assert.equal(add(1, 1), false);
    confirm();
    assert.deepEqual([add(2, 2, false), add(3, 3), add(4, 4)], [false, false, true]);
    assert.deepEqual(calls, ['add 4']);
  });

  test('replaces a changed loss and all later lines', () => {
    const { add, calls } = afterLoan();
    assert.deepEqual([add(1, 1), add(2, 9), add(3, 3)], [false, true, true]);
    assert.deepEqual(calls, ['cut after 1', 'add 2', 'add 3']);
  });

  test('drops the lines of diverged replicas at once', () => {
    const { add, retractAfter, calls } = afterLoan();
    retractAfter(1);
    assert.equal(add(2, 2), true);
    assert.deepEqual(calls, ['cut after 1', 'add 2']);
  });
});
