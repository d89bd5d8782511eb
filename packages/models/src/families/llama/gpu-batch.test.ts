import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { gpuBatch } from './gpu-batch.ts';

describe('Llama batch size on GPUs', () => {
  test('grows with the data, first in rows per shard, then in shards', () => {
    assert.equal(gpuBatch(10, 128), undefined);
    assert.equal(gpuBatch(255, 128), undefined);
    assert.deepEqual(gpuBatch(256, 128), { batchSize: 8, shards: 4 });
    assert.deepEqual(gpuBatch(5000, 128), { batchSize: 128, shards: 8 });
    assert.deepEqual(gpuBatch(1e6, 128), { batchSize: 512, shards: 32 });
  });

  test('a shard has at most 2,048 tokens, or one row', () => {
    assert.deepEqual(gpuBatch(1e6, 384), { batchSize: 128, shards: 32 });
    assert.deepEqual(gpuBatch(1e6, 8192), { batchSize: 32, shards: 32 });
  });
});
