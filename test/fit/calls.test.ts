/** A script can call `fit` without end: its processes stay the same, and their memory does not grow. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { fit } from '@lockstep/coordinator';
import { needsProc } from '../support/processes.ts';
import { dense, normal, quiet, tf } from './models.ts';
import { longOnly } from '../support/form.ts';

const modelCount = 50;
const callCount = 2000;
/** Memory is first measured after so many calls, when heaps and pools have their size. */
const warmUpCalls = 750;
/** Each batch size serves so many calls in a row, and no size comes twice. */
const callsPerSize = 25;
const mostGrowthMiB = 40;
// Node 24 goes on enlarging the worker's young generation, which would look like a leak.
process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --max-semi-space-size=16`;

/** Returns the resident memory in MiB of this process and of its children, by their IDs. */
async function residentMiB(): Promise<Map<string, number>> {
  const children = await readFile(`/proc/self/task/${process.pid}/children`, 'utf8');
  const sizes = new Map<string, number>();
  for (const pid of `${process.pid} ${children}`.trim().split(' ')) {
    const status = await readFile(`/proc/${pid}/status`, 'utf8');
    sizes.set(pid, Math.round(Number(/VmRSS:\s+(\d+)/.exec(status)![1]) / 1024));
  }
  return sizes;
}

test(
  '2,000 fit calls on 50 models leak no processes, tensors or memory',
  { skip: longOnly || needsProc },
  async (t) => {
    const models = Array.from({ length: modelCount }, () => dense(() => tf.train.adam(0.01)));
    const makeCalls = async (start: number, end: number): Promise<void> => {
      for (let call = start; call < end; call += 1) {
        const batchSize = 8 + Math.floor(call / callsPerSize);
        const x = normal([batchSize, 3], call);
        const y = normal([batchSize, 1], call + 1);
        await fit(models[call % modelCount]!, x, y, {
          ...quiet,
          batchSize,
          lockstep: { workers: 1 },
        });
        tf.dispose([x, y]);
      }
    };
    await makeCalls(0, warmUpCalls);
    const { numTensors } = tf.memory();
    const before = await residentMiB();
    await makeCalls(warmUpCalls, callCount);
    const after = await residentMiB();

    t.diagnostic(`MiB: ${[...before.values()].join(', ')}, then ${[...after.values()].join(', ')}`);
    assert.ok(before.size > 1, 'no worker was found');
    assert.deepEqual([...after.keys()], [...before.keys()]);
    assert.equal(tf.memory().numTensors, numTensors);
    for (const [pid, size] of after)
      assert.ok(size - before.get(pid)! < mostGrowthMiB, `process ${pid} has grown to ${size} MiB`);
  },
);
