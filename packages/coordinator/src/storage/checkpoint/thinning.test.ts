import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { checkpointNames } from './read.ts';
import { openCheckpointStore } from './store.ts';
import { exampleCheckpoint } from './testing.ts';
import { estimateOlder, thinByAge } from './thinning.ts';

/** The steps that a run with a checkpoint every 500 steps has at its end, newest first. */
function keptAfter(totalSteps: number, limit: number): number[] {
  let kept: number[] = [];
  for (let step = 500; step <= totalSteps; step += 500) {
    const all = [step, ...kept];
    const older = all.slice(3);
    kept = [...all.slice(0, 3), ...thinByAge(older, step, limit).map((index) => older[index]!)];
  }
  return kept;
}

describe('thinByAge', () => {
  test('keeps a checkpoint within a factor of 2.5 of any age', () => {
    for (const total of [4000, 77_500, 1_000_000, 10_000_000]) {
      const ages = keptAfter(total, Infinity).map((step) => total - step);
      assert.equal(ages.at(-1), total - 500);
      for (let at = 2; at < ages.length; at += 1)
        assert.ok(ages[at]! <= 2.5 * ages[at - 1]!, ages.join());
      assert.ok(ages.length - 3 <= estimateOlder(total, 500, 3), ages.join());
    }
  });

  test('spreads a small budget over the whole run', () => {
    const ages = keptAfter(1_000_000, 4).map((step) => 1_000_000 - step);
    assert.equal(ages.length, 7);
    for (let at = 3; at < ages.length; at += 1)
      assert.ok(ages[at]! <= 30 * ages[at - 1]!, ages.join());
  });
});

describe('checkpoint store', () => {
  test('keeps older checkpoints within its budget and half of the free disk', async (t) => {
    const countWith = async (budget: number, freeBytes: () => number): Promise<number> => {
      const store = await openCheckpointStore(scratchDirectory(t), 1, budget, async () =>
        freeBytes(),
      );
      for (let step = 1; step <= 10; step += 1) await store.write(exampleCheckpoint(step));
      return (await checkpointNames(store.directory)).length;
    };
    const { bytes } = await (
      await openCheckpointStore(scratchDirectory(t))
    ).write(exampleCheckpoint(1));
    assert.equal(await countWith(1e9, () => 1e9), 6);
    assert.equal(await countWith(2.5 * bytes, () => 1e9), 3);
    assert.equal(await countWith(1e9, () => bytes), 1);
  });
});
