/**
 * What the tests of replicas share: a run with all that an update can have, and what is compared of
 * it.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { type Finished, root, temporaryDirectory } from './harness.ts';
import { eventsNamed } from './scenarios.ts';

export const everyUpdate = join(root, 'test/fixtures/every-update.mjs');
export const mostlyEmpty = join(root, 'test/fixtures/mostly-empty.mjs');

/** An IDX file of so many images, each with other pixels. */
function images(count: number): Uint8Array {
  const header = Buffer.from([0, 0, 8, 3, 0, 0, 0, count, 0, 0, 0, 28, 0, 0, 0, 28]);
  return Buffer.concat([
    header,
    Uint8Array.from({ length: count * 784 }, (_, index) => (index * index + count) % 251),
  ]);
}

/** Flags of a run of five shards, with an evaluation after every third step. */
export async function everyUpdateRun(t: TestContext, steps = 10): Promise<string[]> {
  const data = await temporaryDirectory(t);
  await writeFiles(data, {
    'train-images-idx3-ubyte': images(90),
    't10k-images-idx3-ubyte': images(20),
  });
  return [
    '--recipe',
    everyUpdate,
    '--data',
    data,
    ...`--batch-size 15 --shards 5 --steps ${steps} --evaluate-every 3 --grid-every 0`.split(' '),
  ];
}

export async function resultOf(run: Finished) {
  const { weightsSha256 } = await run.completed();
  return { weightsSha256, losses: await run.losses(), evaluations: await run.evaluations() };
}

/**
 * Checks that a run has lent the model from some round on, and that nothing went wrong with that.
 */
export async function assertLent(run: Finished): Promise<void> {
  assert.equal((await eventsNamed(run, 'topology')).at(-1)!['way'], 'replicas');
  const troubles = (await run.events()).filter(({ event }) =>
    /^(loan-|mesh-|replica-)/.test(String(event)),
  );
  assert.deepEqual(troubles, []);
}
