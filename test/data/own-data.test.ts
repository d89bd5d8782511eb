/** `worker --data`: samples that a worker reads itself, instead of getting them with its work. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { endless, startRun, startWorker, within } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { bytesPerStep, eventsNamed } from '../support/scenarios.ts';
import { allDigits, fewDigits } from '../support/few-digits.ts';

const short = ['--shards', '4', '--grid-every', '0', '--checkpoint-every', '0'];

describe('a worker with its own --data', { concurrency: false }, () => {
  test('gives the same weights and losses as one that is sent its samples', async (t) => {
    const reference = await trainHere(t, { args: [...short, '--steps', '20'] });
    const run = await startRun(t, { args: [...short, '--steps', '20', '--workers', '3'] });
    await startWorker(t, run, fewDigits);
    await startWorker(t, run, [...fewDigits, '--processes', '2']);
    await startWorker(t, run);
    assert.deepEqual(
      (await run.completed()).weightsSha256,
      (await reference.completed()).weightsSha256,
    );
    assert.deepEqual(await run.losses(), await reference.losses());
  });

  test('receives no samples over the network', async (t) => {
    const bytes: number[] = [];
    for (const data of [[], fewDigits]) {
      const run = await startRun(t, {
        args: [...short, ...endless, '--workers', '1', '--carrier', 'inline', '--topology', 'star'],
      });
      await startWorker(t, run, data);
      bytes.push(await bytesPerStep(run));
      run.child.kill('SIGKILL');
    }
    t.diagnostic(`bytes a step, with samples and without: ${bytes.map(Math.round).join(', ')}`);
    // The difference is a batch of 64 images of 784 pixels.
    assert.ok(Math.abs(bytes[0]! - bytes[1]! - 64 * 784) < 0.1 * bytes[0]!, bytes.join(', '));
  });

  test("is refused if its data differs from the coordinator's", async (t) => {
    const run = await startRun(t, { args: [...short, '--steps', '20', '--workers', '1'] });
    const worker = await startWorker(t, run, allDigits);
    assert.equal(
      (await within(worker, 'its exit', worker.exited)).code,
      errorTable['data-invalid'].exitCode,
    );
    assert.match(
      worker.output(),
      /The worker's --data is not the data of the run \(SHA-256 [0-9a-f]{12}, the run has [0-9a-f]{12}\)/,
    );
    assert.equal((await eventsNamed(run, 'worker-refused'))[0]!['code'], 'data-invalid');
  });
});
