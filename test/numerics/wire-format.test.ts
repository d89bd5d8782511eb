/** How far `--wire` moves a gradient: its documented error. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { isLong, longOnly } from '../support/form.ts';
import { randomPixels, readyCompute, relativeDistance } from '../support/numerics.ts';

const batchSize = 64;
const pixels = randomPixels(batchSize * 784);

const cases = [
  ['gan', 'bf16', 1],
  ['gan-seed', 'bf16', 1],
  ['aae', 'bf16', 1],
  ['gan', 'fp8-int8', 8],
] as const;

for (const [name, wire, percent] of cases) {
  test(
    `${name}: --wire ${wire} changes a gradient by less than ${percent} %`,
    { skip: name !== 'gan' && longOnly },
    async (t) => {
      const recipe = builtInRecipe(name);
      for (const shardCount of isLong ? [1, 4, 16] : [4]) {
        const exact = await readyCompute(recipe, batchSize, shardCount);
        const rounded = await readyCompute(recipe, batchSize, shardCount, wire);
        const shards = Array.from({ length: shardCount }, (_, shard) => shard);
        for (const [phase, { inputs, name: phaseName }] of recipe.phases.entries()) {
          const job = {
            phase,
            round: 2,
            shards,
            samples: inputs.includes('real') ? pixels : new Uint8Array(),
          };
          const expected = await exact.gradient(job);
          const { flats } = await rounded.gradient(job);
          const distance = relativeDistance(flats[0]!, expected.flats[0]!);
          t.diagnostic(
            `${name}, ${phaseName}, ${shardCount} shards: relative error ${(100 * distance).toFixed(2)} %`,
          );
          assert.ok(
            distance > 0 && 100 * distance < percent,
            `${phaseName}, ${shardCount} shards: ${distance}`,
          );
        }
        exact.dispose();
        rounded.dispose();
      }
    },
  );
}
