import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { builtInRecipe } from '../../../models/src/families/index.ts';
import { recipeNames } from '../../../models/src/families/descriptions.ts';
import { shardSizes, shardStarts, defaultShardCount } from './shards.ts';

const cuts = fc.tuple(fc.integer({ min: 1, max: 5000 }), fc.integer({ min: 1, max: 200 }));

describe('batch sharding', () => {
  test('shards cover the batch without gap or overlap', () => {
    const property = fc.property(cuts, ([batchSize, shardCount]) => {
      const sizes = shardSizes(batchSize, shardCount);
      const starts = shardStarts(batchSize, shardCount);
      assert.equal(sizes.length, shardCount);
      assert.equal(starts.length, shardCount);
      assert.equal(starts[0], 0);
      starts.forEach((start, shard) =>
        assert.equal(start + sizes[shard]!, starts[shard + 1] ?? batchSize),
      );
    });
    fc.assert(property);
  });

  test('shards differ by one sample at most, the larger first', () => {
    const property = fc.property(cuts, ([batchSize, shardCount]) => {
      const sizes = shardSizes(batchSize, shardCount);
      assert.ok(sizes[0]! - sizes.at(-1)! <= 1);
      assert.deepEqual(
        sizes,
        sizes.toSorted((a, b) => b - a),
      );
    });
    fc.assert(property);
  });

  test('splits 500 samples into 6 shards', () => {
    assert.deepEqual(shardSizes(500, 6), [84, 84, 83, 83, 83, 83]);
    assert.deepEqual(shardStarts(500, 6), [0, 84, 168, 251, 334, 417]);
  });

  test('defaults to one shard per 64 samples, between 4 and 64', () => {
    const batches = [1, 3, 4, 64, 128, 256, 319, 320, 1024, 4096, 1e6];
    assert.deepEqual(batches.map(defaultShardCount), [1, 3, 4, 4, 4, 4, 4, 5, 16, 64, 64]);
    // Recipes for differential privacy have large batches.
    for (const recipe of recipeNames.filter(
      (name) => !['small-classifier', 'table'].includes(name),
    ))
      assert.equal(defaultShardCount(builtInRecipe(recipe).batchSize), 4, recipe);
  });
});
