import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { chooseThreads, type ThreadedWorker } from './choose-threads.ts';

function choose(worker: Partial<ThreadedWorker>, run: object, environment = {}) {
  const warnings: unknown[] = [];
  const threads = chooseThreads(
    { backend: 'tensorflow', threads: undefined, processes: 1, hasThreads: true, ...worker },
    { execution: 'graph', ...run },
    { debug() {}, info() {}, warn: (sentence) => warnings.push(sentence) },
    { cores: 16, memoryBytes: 2 ** 34 },
    environment,
  );
  return [threads, ...warnings];
}

describe('worker thread count', () => {
  test("defaults to the worker's share of cores and memory", () => {
    assert.deepEqual(choose({}, { workers: { count: 1 } }), [16]);
    assert.deepEqual(choose({}, { workers: { count: 4 } }), [4]);
    assert.deepEqual(choose({}, { workers: { count: 40 } }), [1]);
    assert.deepEqual(choose({ processes: 4 }, { workers: { count: 2 } }), [2]);
    assert.deepEqual(choose({}, { workers: { count: 1, bytesEach: 16e9 } }), [1]);
    assert.deepEqual(choose({ threads: 12 }, { workers: { count: 4 } }), [12]);
  });

  test('--processes 0 leaves no room for workers that have yet to connect', () => {
    const workers = { count: 4, awaited: 2 };
    assert.deepEqual(choose({}, { workers }), [4]);
    assert.deepEqual(choose({ takesMachine: true }, { workers }), [8]);
  });

  test('a Slurm task shares cores only with the tasks of its node', () => {
    const run = { workers: { count: 32 } };
    const step = { SLURM_STEP_NUM_TASKS: '32', SLURM_STEP_TASKS_PER_NODE: '1,4(x7),3' };
    assert.deepEqual(choose({}, run, { ...step, SLURM_NODEID: '0' }), [16]);
    const among4 = { ...step, SLURM_NODEID: '1' };
    assert.deepEqual(choose({}, run, among4), [4]);
    assert.deepEqual(choose({}, run, { ...among4, SLURM_CPUS_PER_TASK: '2' }), [2]);
    // Slurm has bound each task to 16 of the node's 64 cores.
    assert.deepEqual(choose({}, run, { ...among4, SLURM_CPUS_ON_NODE: '64' }), [16]);
  });

  test('workers started in a Slurm shell leave cores for one another', () => {
    const shell = { SLURM_STEP_NUM_TASKS: '1', SLURM_STEP_TASKS_PER_NODE: '1', SLURM_NODEID: '0' };
    assert.deepEqual(choose({}, { workers: { count: 4 } }, shell), [4]);
  });

  test('--threads warns with the reason if threads are unavailable', () => {
    assert.deepEqual(choose({}, { execution: 'xla' }), [1]);
    assert.match(choose({ threads: 2 }, { execution: 'xla' }).join(), /^1,.*no effect.*xla/);
    assert.match(choose({ threads: 2, hasThreads: false }, {}).join(), /^1,.*lockstep-native/);
  });
});
