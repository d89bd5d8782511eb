import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Recipe } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { chooseBatch } from './batch.ts';

const recipe = { batchSize: 8, onGpu: { batchSize: 32, mostShards: 32 } } as Recipe;

function batchFor(
  samples: number,
  options: Partial<Options> = {},
  devices: 'cpu' | 'gpu' = 'gpu',
  given = recipe,
) {
  const { batchSize, shardCount } = chooseBatch(options as Options, given, devices, samples);
  return [batchSize, shardCount];
}

describe('batch size planning', () => {
  test('grows the batch with the data on GPUs, keeping 128 updates per epoch', () => {
    assert.deepEqual(batchFor(100), [32, 4]);
    assert.deepEqual(batchFor(8191), [32, 4]);
    assert.deepEqual(batchFor(8192), [64, 8]);
    assert.deepEqual(batchFor(32_768), [256, 32]);
    assert.deepEqual(batchFor(1e9), [256, 32]);
  });

  test('does not grow the batch on CPUs, with --batch-size or without `mostShards`', () => {
    assert.equal(batchFor(1e9, {}, 'cpu')[0], 8);
    assert.equal(batchFor(1e9, { batchSize: 16 })[0], 16);
    assert.deepEqual(batchFor(1e9, { shards: 2 }), [256, 2]);
    assert.deepEqual(batchFor(1e9, {}, 'gpu', { ...recipe, onGpu: { batchSize: 32 } }), [32, 4]);
  });

  test('scales the GPU learning rate with the square root of the batch, unless given', () => {
    const scaling = { ...recipe, onGpu: { ...recipe.onGpu!, learningRate: 1e-4 } };
    const rateFor = (
      samples: number,
      options: Partial<Options> = {},
      devices: 'cpu' | 'gpu' = 'gpu',
      given: Recipe = scaling,
    ) => chooseBatch(options as Options, given, devices, samples).learningRate;
    assert.deepEqual(
      [rateFor(100), rateFor(8192), rateFor(16_384), rateFor(1e9)],
      [1e-4, 1.41e-4, 2e-4, 2.83e-4],
    );
    assert.equal(rateFor(1e9, { learningRate: 3e-5 }), 3e-5);
    assert.equal(rateFor(1e9, { batchSize: 256 }), 2.83e-4);
    assert.equal(rateFor(1e9, {}, 'cpu'), undefined);
    assert.equal(rateFor(1e9, {}, 'gpu', recipe), undefined);
  });

  test("keeps GPU shards at most the recipe's size with --batch-size", () => {
    const gan = { batchSize: 128, onGpu: { batchSize: 8192 } } as Recipe;
    const shardsOf = (batchSize: number, devices: 'cpu' | 'gpu' = 'gpu', given = gan) =>
      batchFor(60_000, { batchSize }, devices, given)[1];
    assert.deepEqual(
      [1, 128, 1024, 2048, 2049, 8192, 32_768].map((size) => shardsOf(size)),
      [1, 1, 1, 1, 2, 4, 16],
    );
    assert.equal(shardsOf(512, 'gpu', recipe), 64);
    assert.equal(shardsOf(2 ** 20, 'gpu', recipe), 1024);
    assert.equal(shardsOf(1024, 'cpu'), 16);
    assert.equal(shardsOf(1024, 'gpu', { batchSize: 128 } as Recipe), 16);
  });
});
