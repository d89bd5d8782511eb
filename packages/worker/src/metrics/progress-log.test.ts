import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { plainLogger } from '@lockstep/shared';
import { createProgressLog } from './progress-log.ts';

describe('createProgressLog', () => {
  test('logs after ten seconds, and then once a minute', () => {
    const lines: string[] = [];
    let nowMs = 0;
    const count = createProgressLog(
      plainLogger((line) => lines.push(line)),
      () => nowMs,
    );
    for (; nowMs <= 100_000; nowMs += 1000) count(nowMs <= 10_000 ? 2 : 1);
    assert.deepEqual(lines, [
      'Training: computed the gradients of 22 shards so far, 2 per second.',
      'Training: computed the gradients of 82 shards so far, 1 per second.',
    ]);
  });
});
