/**
 * A link that changes bits, which TCP's own checksum lets pass now and then: no tensor that was
 * damaged is used.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { startRun, startWorker, within, type Program, type Run } from '../support/harness.ts';
import { needsProc } from '../support/processes.ts';
import { type Direction, startProxy } from '../support/proxy.ts';
import { eventsNamed, quick, steps, undisturbed } from '../support/scenarios.ts';

/**
 * Counts the parts of messages that are long enough to be sure that they hold a tensor, and flips a
 * bit in the chosen ones.
 */
function damaging(
  isDamaged: (n: number) => boolean,
): (bytes: Buffer, direction: Direction) => Buffer {
  const seen = { up: 0, down: 0 };
  return (bytes, direction) => {
    if (bytes.length < 16_384) return bytes;
    seen[direction] += 1;
    if (!isDamaged(seen[direction])) return bytes;
    const changed = Buffer.from(bytes);
    // Not at the beginning, where a header may be.
    changed[bytes.length - 5000]! ^= 1;
    return changed;
  };
}

async function runOver(
  t: TestContext,
  isDamaged: (n: number) => boolean,
  topology = 'star',
): Promise<{ run: Run; worker: Program }> {
  const run = await startRun(t, {
    args: [
      ...quick,
      // With keys, a damaged message ends its connection.
      '--insecure',
      '--carrier',
      'inline',
      '--topology',
      topology,
      '--workers',
      '1',
      '--steps',
      String(steps),
    ],
  });
  const proxy = await startProxy(t, await run.endpoint());
  proxy.set({ change: damaging(isDamaged) });
  return {
    run,
    worker: await startWorker(t, { ...run, endpoint: async () => proxy.endpoint }, ['--name', 'a']),
  };
}

describe('a link that corrupts bits', { concurrency: true, skip: needsProc }, () => {
  test('occasional corruption causes retransmissions but leaves the weights unchanged', async (t) => {
    const { run } = await runOver(t, (n) => n % 11 === 0);
    const figures = watchFigures(await run.metricsUrl());
    const { weightsSha256 } = await run.completed();
    assert.deepEqual(weightsSha256, (await undisturbed(t)).weightsSha256);
    assert.deepEqual(await run.losses(), (await undisturbed(t)).losses);
    assert.deepEqual((await eventsNamed(run, 'worker-left')).length, 0);
    const { sent, received } = await figures;
    assert.ok(sent > 0 && received > 0, `damaged: ${sent} sent, ${received} received`);
  });

  test('corruption of a model transfer leaves the weights unchanged', async (t) => {
    // A replica gets and sends few tensors. The first that travel are the lent model in one
    // direction, and the returned one in the other.
    const { run } = await runOver(t, (n) => n === 1, 'mesh');
    const { weightsSha256 } = await run.completed();
    assert.deepEqual(weightsSha256, (await undisturbed(t)).weightsSha256);
    assert.deepEqual(await run.losses(), (await undisturbed(t)).losses);
  });

  test('corruption of every message ends the worker with advice', async (t) => {
    const { run, worker } = await runOver(t, () => true);
    assert.equal(
      (await within(worker, 'its end', worker.exited)).code,
      errorTable.refused.exitCode,
    );
    assert.match(
      worker.output(),
      /Tensors arrived damaged 4 times in a row\. Check the network between the worker and the coordinator/,
    );
    assert.equal((await run.losses()).length, 0);
  });
});

/**
 * Reads /metrics until the run ends, and returns the last counts of damaged messages, sent and
 * received.
 */
async function watchFigures(url: string): Promise<{ sent: number; received: number }> {
  let last = { sent: 0, received: 0 };
  for (;;) {
    const text = await fetch(`${url}/metrics`).then(
      (response) => response.text(),
      () => undefined,
    );
    if (text === undefined) return last;
    const figure = (direction: 'sent' | 'received'): number =>
      Number(
        new RegExp(
          `^lockstep_damaged_messages_total\\{direction="${direction}"\\} (\\d+)$`,
          'm',
        ).exec(text)?.[1] ?? last[direction],
      );
    last = { sent: figure('sent'), received: figure('received') };
  }
}
