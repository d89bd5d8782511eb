import assert from 'node:assert/strict';
import { test } from 'node:test';
import { timeoutsOf } from './timeouts.ts';

test('worker timeouts are ten times longer with a large base model', () => {
  const file = { name: '', sha256: '', path: '', bytes: 3e8 };
  const of = (files: (typeof file)[]) =>
    timeoutsOf(
      { joinTimeout: 600, workerTimeout: 120, stopTimeout: 25 },
      { bases: { base: { sha256: '', files } } },
    );
  assert.deepEqual(of([file]), {
    joinTimeoutMs: 600_000,
    workerTimeoutMs: 120_000,
    stopTimeoutMs: 25_000,
  });
  assert.deepEqual(of([file, file]), {
    joinTimeoutMs: 6_000_000,
    workerTimeoutMs: 1_200_000,
    stopTimeoutMs: 25_000,
  });
});
