import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { LockstepError } from '@lockstep/shared';
import { findFittingShards } from './fitting-shards.ts';

test('the search for a shard count that fits in memory takes at most four tries', () =>
  fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 1, max: 9000 }),
      fc.integer({ min: 2, max: 1200 }),
      async (batchSize, needed) => {
        let tries = 0;
        const advised = await findFittingShards({ batchSize, shardCount: 1 }, async (count) => {
          tries += 1;
          if (count < needed) throw new LockstepError('gpu-unavailable', 'It is full.');
        });
        const most = Math.min(batchSize, 1024);
        assert.ok(advised === 'none' ? needed > most : advised >= needed && advised <= most);
        assert.ok(tries <= 4);
      },
    ),
  ));
