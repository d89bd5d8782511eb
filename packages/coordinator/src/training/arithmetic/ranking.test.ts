import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import type { ShardOutputs } from '../data/held-out.ts';
import { scoreRanking } from './ranking.ts';

function shardOf(
  scores: readonly number[],
  positives: readonly number[],
  classes = 1,
): ShardOutputs {
  const form = { shape: [classes], dtype: 'float32' as const };
  const values = Float32Array.from([...scores, ...positives]);
  return { start: 0, count: scores.length / classes, forms: [form, form], values };
}

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value) / values.length;

describe('scoreRanking', () => {
  test('equals the definitions, with ties and in any shards', () => {
    const samples = fc.array(fc.tuple(fc.integer({ min: -3, max: 3 }), fc.nat(1)), {
      maxLength: 30,
    });
    fc.assert(
      fc.property(samples, fc.nat(30), (all, cut) => {
        const shards = [all.slice(cut), all.slice(0, cut)].map((own) =>
          shardOf(
            own.map(([score]) => score),
            own.map(([, label]) => label),
          ),
        );
        const found = scoreRanking(shards);
        const [negatives, positives] = [0, 1].map((wanted) =>
          all.filter(([, label]) => label === wanted).map(([score]) => score),
        ) as [number[], number[]];
        if (positives.length === 0 || negatives.length === 0) return assert.deepEqual(found, {});
        const pairs = positives.flatMap((one) =>
          negatives.map((other) => (Math.sign(one - other) + 1) / 2),
        );
        const precisions = positives.map((least) =>
          mean(all.filter(([score]) => score >= least).map(([, label]) => label)),
        );
        assert.ok(Math.abs(found['auc']! - mean(pairs)) < 1e-12);
        assert.ok(Math.abs(found['average_precision']! - mean(precisions)) < 1e-12);
      }),
    );
  });

  test('averages over the classes that the samples have', () => {
    const shard = shardOf([0.8, 0.1, 0.1, 0.6, 0.1, 0.3], [1, 0, 0, 0, 1, 0], 3);
    assert.deepEqual(scoreRanking([shard]), {
      auc: 0.75,
      average_precision: 0.75,
      baseline_average_precision: 0.5,
    });
  });

  test('gives NaN if a score is NaN', () => {
    assert.equal(scoreRanking([shardOf([NaN, 1, 0], [0, 1, 0])])['auc'], NaN);
  });
});
