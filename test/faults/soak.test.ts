/**
 * Does a coordinator last? Minutes of faults of its workers and their links, after which it holds
 * no more memory and no more sockets and files than before. Only `npm run test:faults` has the ten
 * minutes for it.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { eventually, pauseVariable, root, temporaryDirectory, within } from '../support/harness.ts';
import { assertNothingLeft, needsProc, tracesOf } from '../support/processes.ts';
import { startCluster } from './cluster.ts';
import { drawPlan, rage } from './nemesis.ts';
import { longOnly } from '../support/form.ts';

const seconds = 600;
const workers = ['a', 'b', 'c'];
const megabyte = 2 ** 20;
const maxHeldGrowth = 2 * megabyte;
/** Each worker gets 6.4 MB of shared memory when it is first sent samples, which may be late. */
const maxExternalGrowth = workers.length * 7 * megabyte;
const maxResidentGrowth = 5 * megabyte;

interface Sample {
  /** Bytes that the coordinator holds after a garbage collection: heap and array buffers. */
  readonly held: number;
  /** Bytes outside the heap, with WebAssembly's memories and shared memory. */
  readonly external: number;
  /** Number of mappings of shared memory. */
  readonly mappings: number;
  readonly rss: number;
  readonly descriptors: number;
}

test(
  `a coordinator leaks no memory, sockets or files in ${seconds} s of faults`,
  { skip: longOnly || needsProc },
  async (t) => {
    const scratch = await temporaryDirectory(t);
    const memoryLog = join(scratch, 'memory.jsonl');
    const cluster = await startCluster(t, {
      steps: 2 ** 31,
      workers,
      carrier: 'mixed',
      place: scratch,
      args: ['--checkpoint-every', '50', '--worker-timeout', '10'],
      environment: { [pauseVariable]: '10' },
      ofCoordinator: {
        NODE_OPTIONS: `--import ${join(root, 'test/faults/memory-probe.mjs')}`,
        TEST_MEMORY_LOG: memoryLog,
      },
    });
    const traces = await tracesOf(cluster.run, cluster.temporary);
    for (const each of cluster.places) each.start();
    await eventually(cluster.run, 'a step', async () => (await cluster.run.losses()).length > 0);
    const plan = drawPlan({
      seed: 1,
      durationMs: seconds * 1000,
      workers,
      hasDisk: false,
      sparesCoordinator: true,
    });
    const { counts } = await rage(cluster, plan, () => {});
    cluster.run.child.kill('SIGTERM');
    assert.equal(
      (await within(cluster.run, 'its end', cluster.run.exited)).code,
      errorTable.stopped.exitCode,
      cluster.run.output(),
    );
    const samples = (await readFile(memoryLog, 'utf8'))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Sample);
    const third = (index: number): Sample[] =>
      samples.slice((index * samples.length) / 3, ((index + 1) * samples.length) / 3);
    const least = (field: keyof Sample, index: number): number =>
      Math.min(...third(index).map((sample) => sample[field]));
    const peak = (index: number): number => Math.max(...third(index).map(({ rss }) => rss));
    const held = [0, 1, 2].map((index) => (least('held', index) / megabyte).toFixed(2));
    const peaks = [0, 1, 2].map((index) => (peak(index) / megabyte).toFixed(1));
    t.diagnostic(
      `${(await cluster.run.losses()).length} steps, ${JSON.stringify(counts)}; by thirds: held ${held.join(', ')} MB, peaks ${peaks.join(', ')} MB`,
    );
    assert.ok(
      least('held', 2) - least('held', 1) < maxHeldGrowth,
      `heap and array buffers: ${held.join(', ')} MB`,
    );
    assert.ok(
      peak(2) - peak(1) <= maxResidentGrowth,
      `peaks of resident memory: ${peaks.join(', ')} MB`,
    );
    assert.ok(least('external', 2) - least('external', 1) < maxExternalGrowth, 'external memory');
    assert.ok(least('mappings', 2) <= least('mappings', 1) + workers.length, 'mappings');
    assert.ok(least('descriptors', 2) <= least('descriptors', 1) + workers.length, 'descriptors');
    await assertNothingLeft(traces);
  },
);
