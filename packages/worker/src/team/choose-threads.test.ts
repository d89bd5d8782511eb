import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newestArithmetic } from '@lockstep/shared';
import { chooseThreads, type ThreadedWorker } from './choose-threads.ts';

function choose(worker: Partial<ThreadedWorker>, run: object) {
  const warnings: unknown[] = [];
  const threads = chooseThreads(
    { threads: undefined, processes: 1, hasThreads: true, ...worker },
    { execution: 'graph', arithmetic: newestArithmetic, ...run },
    { info() {}, warn: (sentence) => warnings.push(sentence) },
    { cores: 16, memoryBytes: 2 ** 34 },
  );
  return [threads, ...warnings];
}

test("a worker takes its share of the machine's cores and memory, unless it has --threads", () => {
  assert.deepEqual(choose({}, { workers: { count: 1 } }), [16]);
  assert.deepEqual(choose({}, { workers: { count: 4 } }), [4]);
  assert.deepEqual(choose({}, { workers: { count: 40 } }), [1]);
  assert.deepEqual(choose({ processes: 4 }, { workers: { count: 2 } }), [2]);
  assert.deepEqual(choose({}, { workers: { count: 1, bytesEach: 16e9 } }), [1]);
  assert.deepEqual(choose({ threads: 12 }, { workers: { count: 4 } }), [12]);
});

test('where threads are impossible, --threads gets a warning with the reason', () => {
  assert.deepEqual(choose({}, { arithmetic: 8 }), [1]);
  assert.match(choose({ threads: 2 }, { arithmetic: 8 }).join(), /^1,.*no effect.*arithmetic 8/);
  assert.match(choose({ threads: 2 }, { execution: 'xla' }).join(), /^1,.*no effect.*xla/);
  assert.match(choose({ threads: 2, hasThreads: false }, {}).join(), /^1,.*lockstep-native/);
});
