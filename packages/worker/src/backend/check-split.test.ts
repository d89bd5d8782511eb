import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { loadRecipe } from '@lockstep/models';
import { createOutsideJudge } from './check-split.ts';

test('a proof can be asked for while the one before it is under way', async () => {
  const file = fileURLToPath(new URL('../../../../test/fixtures/tiny-gan.mjs', import.meta.url));
  const { recipe, hash } = await loadRecipe(file);
  const run = { recipe: { name: recipe.name, hash }, seed: 7, batchSize: 12, shardCount: 2 };
  const judge = createOutsideJudge(file);
  const first = judge({ ...run, execution: 'graph' });
  await new Promise((resolve) => setTimeout(resolve, 200));
  const second = judge({ ...run, execution: 'graph' });
  assert.deepEqual(await second, await first);
});
