/** What the tests of buckets on a CPU and on a GPU share. */
import assert from 'node:assert/strict';
import { builtInRecipe } from '@lockstep/models';
import { dataInputsOf, type Recipe, sampleBlocks, sampleBytes } from '@lockstep/shared';
import { fixedSamples } from '../../packages/worker/src/compute/inputs/fixed-rows.ts';
import type { GradientJob } from '../../packages/worker/src/compute/gradient-job.ts';
import type { Replica } from '../../packages/worker/src/compute/replica-interface.ts';
import { everyUpdate, mostlyEmpty as mostlyEmptyFile } from '../support/replicas.ts';

/** Seven shards: one alone, one with two siblings, several sums, and a node that moves up alone. */
export const run = { seed: 5, batchSize: 14, shardCount: 7 };
const shardSets = [[2], [0, 1, 2, 3], [1, 2, 3, 6], [4, 5, 6]];

const { default: weighted } = (await import(everyUpdate)) as { default: Recipe };
const { default: mostlyEmpty } = (await import(mostlyEmptyFile)) as { default: Recipe };

/** Recipes, and how the run computes them. The first two are small. */
export const cases = [
  ['batch statistics, dropout and weighted samples', weighted, { wire: 'fp8-int8' }],
  ['shards in which no sample counts', mostlyEmpty, {}],
  ['convolutions', builtInRecipe('conv-gan'), { wire: 'bf16' }],
  ['residual connections', builtInRecipe('gpt'), {}],
  ['mixed precision', builtInRecipe('gan'), { precision: 'bf16' }],
] as const;

function jobOf(recipe: Recipe, phase: number, shards: number[]): GradientJob {
  const blocks = sampleBlocks(dataInputsOf(recipe, recipe.phases[phase]!), 2 * shards.length);
  const samples = new Uint8Array(sampleBytes(blocks));
  for (const { input, start } of blocks) samples.set(fixedSamples(input, 2 * shards.length), start);
  return { phase, round: phase, shards, samples };
}

/** A round's sums, each range read as soon as it is said to be complete. */
async function sumsOf(replica: Replica, job: GradientJob) {
  const { sums, outcomes, close } = await replica.gradient(job);
  const { nodes, length, pending, read, copied } = sums!;
  const flats = nodes.map(() => new Float32Array(length));
  for (const bounds of pending?.order ?? [{ start: 0, end: length }]) {
    await pending?.computeNext();
    const ranges = nodes.map((_, index) =>
      read.call(sums, index, bounds, () => new Float32Array(bounds.end - bounds.start)),
    );
    await copied();
    ranges.forEach((range, index) => flats[index]!.set(range, bounds.start));
  }
  close(false);
  const bytes = Buffer.concat(flats.map(({ buffer }) => Buffer.from(buffer)));
  return { nodes, outcomes, bytes, bucketCount: pending?.order.length };
}

/** Asserts that every phase gives the same sums in buckets as whole. Returns the buckets' counts. */
export async function assertEqualInBuckets(
  replica: Replica,
  recipe: Recipe,
  tensorCount: () => number,
) {
  const counts = new Set<number | undefined>();
  for (const phase of recipe.phases.keys())
    for (const shards of shardSets) {
      const job = jobOf(recipe, phase, shards);
      const whole = await sumsOf(replica, job);
      const cut = await sumsOf(replica, { ...job, inBuckets: true });
      assert.deepEqual([cut.nodes, cut.outcomes], [whole.nodes, whole.outcomes]);
      assert.ok(cut.bytes.equals(whole.bytes), `phase ${phase}, shards ${shards.join()}`);
      counts.add(cut.bucketCount);
      // A round that ends between two buckets, as when another member has died.
      const before = tensorCount();
      const ended = await replica.gradient({ ...job, inBuckets: true });
      await ended.sums!.pending?.computeNext();
      ended.close(true);
      assert.equal(tensorCount(), before, 'no tensor leaks');
    }
  return [...counts];
}
