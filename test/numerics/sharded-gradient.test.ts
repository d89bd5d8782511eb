/** The sum over shards is the gradient of the whole batch, wherever it is added. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import {
  atOnce,
  createFlatPool,
  createTreeSum,
  elementCount,
  shardSizes,
  shardStarts,
} from '@lockstep/shared';
import { builtInRecipe, loadRecipe, recipeNames } from '@lockstep/models';
import { isLong } from '../support/form.ts';
import { largeRecipes, randomPixels, readyCompute, relativeDistance } from '../support/numerics.ts';
import { sumOfTwo, wholeRound } from './two-workers.ts';

const example = await loadRecipe(
  fileURLToPath(new URL('../../examples/lsgan.mjs', import.meta.url)),
);
const batchSize = 26;
const pixels = randomPixels(batchSize * 784);

/**
 * Every built-in recipe but the large ones and `dcgan`, which has state that the coordinator sends:
 * it trains in `test/recipes/recipes.test.ts`. The short form has a few of different families.
 */
const compared = isLong
  ? recipeNames.filter((each) => each !== 'dcgan' && !largeRecipes.includes(each))
  : ['conv-gan', 'digits', 'vae', 'classifier', 'diffusion', 'table'];

describe('sharded gradients', () => {
  for (const recipe of [builtInRecipe('gan'), builtInRecipe('gan-seed'), example.recipe]) {
    test(`${recipe.name}: shard gradients sum to the whole batch's gradient in both phases`, async () => {
      const whole = await readyCompute(recipe, batchSize, 1);
      for (const [phase, { name, inputs }] of recipe.phases.entries()) {
        const samples = inputs.includes('real') ? pixels : new Uint8Array();
        const expected = await whole.gradient({ phase, round: 2, shards: [0], samples });
        for (const shardCount of isLong ? [2, 3, 4, 8] : [3]) {
          const sharded = await readyCompute(recipe, batchSize, shardCount);
          const shards = Array.from({ length: shardCount }, (_, shard) => shard);
          const { flats, outcomes } = await sharded.gradient({ phase, round: 2, shards, samples });
          assert.equal(flats.length, 1);
          const distance = relativeDistance(flats[0]!, expected.flats[0]!);
          assert.ok(
            distance <= 1e-5,
            `${name}, ${shardCount} shards: relative distance ${distance}`,
          );
          const sizes = shardSizes(batchSize, shardCount);
          const loss = outcomes.reduce(
            (sum, outcome) => sum + (outcome.loss * sizes[outcome.shard]!) / batchSize,
            0,
          );
          assert.ok(
            Math.abs(loss - expected.outcomes[0]!.loss) <= 1e-6 * loss,
            `${name}, ${shardCount} shards: loss ${loss}`,
          );
          sharded.dispose();
        }
      }
      whole.dispose();
    });
  }

  test('are bit-identical for any assignment of six shards', async () => {
    const recipe = builtInRecipe('gan');
    const shardCount = 6;
    const compute = await readyCompute(recipe, batchSize, shardCount);
    const image = elementCount(recipe.real!.shape);
    const sizes = shardSizes(batchSize, shardCount);
    const starts = shardStarts(batchSize, shardCount);
    const samplesOf = (shards: readonly number[]): Uint8Array =>
      Buffer.concat(
        shards.map((shard) =>
          pixels.subarray(starts[shard]! * image, (starts[shard]! + sizes[shard]!) * image),
        ),
      );
    const totals: Float32Array[] = [];
    for (const assignment of [
      [[0, 1, 2, 3, 4, 5]],
      [[5], [3], [0], [1], [4], [2]],
      [
        [1, 2, 5],
        [0, 3, 4],
      ],
      [
        [4, 5],
        [2, 3],
        [0, 1],
      ],
    ]) {
      const sum = createTreeSum(shardCount, createFlatPool(shardCount));
      for (const shards of assignment) {
        const { nodes, flats } = await compute.gradient({
          phase: 0,
          round: 9,
          shards,
          samples: samplesOf(shards),
        });
        nodes.forEach((node, index) => atOnce(sum.add(node, flats[index]!)));
      }
      totals.push(sum.total()!);
    }
    const bits = totals.map((total) =>
      Buffer.from(total.buffer, total.byteOffset, total.byteLength),
    );
    assert.ok(bits.every((each) => each.equals(bits[0]!)));
    compute.dispose();
  });

  for (const name of compared) {
    test(`${name}: two workers are bit-identical to one in every phase`, async () => {
      const recipe = builtInRecipe(name);
      const batch = { batchSize: 4, shardCount: 3 } as const;
      const compute = await readyCompute(recipe, batch.batchSize, batch.shardCount);
      for (const phase of recipe.phases.keys()) {
        const job = wholeRound(recipe, phase, phase + 40, batch);
        assert.deepEqual(
          [await sumOfTwo(compute, recipe, job, batch)],
          (await compute.gradient(job)).flats,
        );
      }
      compute.dispose();
    });
  }
});
