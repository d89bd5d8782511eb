/** How far `--wire bf16` moves a gradient: its documented error. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { builtInRecipe, recipeNames } from '@lockstep/models';
import { randomPixels, readyCompute, relativeDistance } from './setup.ts';

const batchSize = 64;
const pixels = randomPixels(batchSize * 784);

for (const name of recipeNames.filter((each) => ['gan', 'gan-seed', 'aae'].includes(each))) {
  test(`${name}: rounded to bfloat16, a gradient moves by less than one part in a hundred`, async (t) => {
    const recipe = builtInRecipe(name);
    for (const shardCount of [1, 4, 16]) {
      const [exact, rounded] = [
        await readyCompute(recipe, batchSize, shardCount),
        await readyCompute(recipe, batchSize, shardCount, 'bf16'),
      ];
      const shards = Array.from({ length: shardCount }, (_, shard) => shard);
      for (const [phase, { inputs, name: phaseName }] of recipe.phases.entries()) {
        const job = { phase, round: 2, shards, samples: inputs.includes('real') ? pixels : new Uint8Array() };
        const [expected, { flats }] = [await exact.gradient(job), await rounded.gradient(job)];
        const distance = relativeDistance(flats[0]!, expected.flats[0]!);
        t.diagnostic(`${name}, ${phaseName}, ${shardCount} shards: relative error ${(100 * distance).toFixed(2)} %`);
        assert.ok(distance > 0 && distance < 0.01, `${phaseName}, ${shardCount} shards: ${distance}`);
      }
      exact.dispose();
      rounded.dispose();
    }
  });
}
