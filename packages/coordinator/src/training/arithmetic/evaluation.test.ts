/** Metrics over a split are means over its samples, however it is cut into batches and shards. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { qualityFeatures, type Recipe, shardSizes, shardStarts } from '@lockstep/shared';
import { firstEvaluation, isLastOfEvaluation, nextEvaluation } from '../core/cursor.ts';
import { plan } from '../core/testing.ts';
import { createEvaluation, type EvaluationLine } from './evaluation.ts';

const recipe = {
  evaluations: [{ name: 'first' }, { name: 'second', split: 'train' }],
} as unknown as Recipe;

describe('evaluation means', () => {
  test('are correct for any split size, batch size and sharding', () => {
    const splits = fc.array(
      fc.array(fc.double({ min: -1e6, max: 1e6, noNaN: true }), { minLength: 1, maxLength: 40 }),
      {
        minLength: 2,
        maxLength: 2,
      },
    );
    fc.assert(
      fc.property(
        splits,
        fc.integer({ min: 1, max: 12 }),
        fc.integer({ min: 1, max: 5 }),
        (values, batchSize, shardCount) => {
          const run = { ...plan.run, batchSize: Math.max(batchSize, shardCount), shardCount };
          const evaluations = values.map(({ length }, index) => ({
            name: recipe.evaluations![index]!.name,
            samples: length,
          }));
          const evaluated = { ...plan, run, evaluate: { everySteps: 0, evaluations } };
          const copied: number[][] = values.map(() => []);
          const at = ({ evaluation, start }: { evaluation: number; start: number }) => ({
            gather: (ranges: readonly { start: number; end: number }[], memory: Uint8Array) => {
              for (const range of ranges)
                for (let row = range.start; row < range.end; row += 1)
                  copied[evaluation]!.push(start + row);
              return memory;
            },
          });
          const tally = createEvaluation(recipe, { at, until: () => undefined }, evaluated);
          const found: EvaluationLine[] = [];
          const cursor = {
            step: plan.totalSteps,
            phase: 0,
            repetition: 0,
            round: 4,
            samplePosition: 0,
          };
          for (
            let batch = firstEvaluation(evaluated, cursor);
            batch !== undefined;
            batch = nextEvaluation(evaluated, batch)
          ) {
            tally.begin(batch);
            const cut = Math.min(batch.count, shardCount);
            const sizes = shardSizes(batch.count, cut);
            const starts = shardStarts(batch.count, cut);
            tally.samples(
              sizes.map((_, shard) => shard),
              new Uint8Array(0),
            );
            const outcomes = sizes.map((size, shard) => {
              const rows = values[batch.evaluation]!.slice(
                batch.start + starts[shard]!,
                batch.start + starts[shard]! + size,
              );
              assert.equal(rows.length, size);
              return {
                shard,
                loss: 0,
                metrics: { mean: rows.reduce((sum, value) => sum + value, 0) / size },
              };
            });
            // In any order of arrival.
            for (const outcome of outcomes.toReversed()) tally.accept([outcome]);
            const done = tally.complete(isLastOfEvaluation(evaluated, batch), 3);
            if (done !== undefined) found.push(done);
          }
          assert.deepEqual(
            found.map(({ evaluation, split, samples }) => [evaluation, split, samples]),
            [
              ['first', 'test', values[0]!.length],
              ['second', 'train', values[1]!.length],
            ],
          );
          for (const [index, { metrics }] of found.entries()) {
            const mean =
              values[index]!.reduce((sum, value) => sum + value, 0) / values[index]!.length;
            assert.ok(Math.abs(metrics['mean']! - mean) <= 1e-6, `${metrics['mean']}, not ${mean}`);
            assert.deepEqual(
              copied[index],
              [...values[index]!.keys()],
              'each sample once, in order',
            );
          }
        },
      ),
    );
  });

  test('only the missing evaluations are repeated', () => {
    const evaluations = [
      { name: 'first', samples: 3 },
      { name: 'second', samples: 9 },
    ];
    const evaluated = { ...plan, evaluate: { everySteps: 1, evaluations } };
    const cursor = { step: 1, phase: 0, repetition: 0, round: 2, samplePosition: 0 };
    assert.deepEqual(firstEvaluation(evaluated, cursor, 1), { evaluation: 1, start: 0, count: 8 });
    assert.equal(firstEvaluation(evaluated, cursor, 2), undefined);
    assert.equal(
      firstEvaluation(evaluated, { ...cursor, phase: 1 }),
      undefined,
      'not inside a step',
    );
    assert.equal(
      firstEvaluation(plan, cursor),
      undefined,
      'nothing is evaluated where nobody asks',
    );
  });

  test('use the weights that the recipe gives', () => {
    const evaluated = {
      ...plan,
      evaluate: { everySteps: 1, evaluations: [{ name: 'first', samples: 2 }] },
    };
    const tally = createEvaluation(
      recipe,
      { at: () => assert.fail(), until: () => undefined },
      evaluated,
    );
    tally.begin({ evaluation: 0, start: 0, count: 2 });
    tally.accept([
      { shard: 1, loss: 0, metrics: { mean: 4 }, weight: 3 },
      { shard: 0, loss: 0, metrics: { mean: 8 }, weight: 1 },
    ]);
    assert.deepEqual(tally.complete(true, 3), {
      step: 3,
      evaluation: 'first',
      split: 'test',
      samples: 2,
      metrics: { mean: 5 },
    });
  });
});

describe('the features of quality', () => {
  test('are scored in the order of their samples, whichever worker answers first', () => {
    const run = { ...plan.run, batchSize: 5, shardCount: 3 };
    const evaluate = { everySteps: 0, evaluations: [{ name: 'quality', samples: 10 }] };
    let scored: number[][] = [];
    const firstOfEach = (features: Float32Array): number[] =>
      [...features].filter((_, at) => at % qualityFeatures === 0);
    const scoreQuality = (...both: Float32Array[]) => ((scored = both.map(firstOfEach)), {});
    const heldOut = { at: () => assert.fail(), until: () => undefined, scoreQuality };
    const tally = createEvaluation({}, heldOut as never, { ...plan, run, evaluate });
    const [starts, sizes] = [shardStarts(5, 3), shardSizes(5, 3)];
    for (const start of [0, 5]) {
      // Each real image has its number in all features, and each generated one 100 more.
      const answerOf = (shard: number): Float32Array => {
        const real = Array.from(
          { length: sizes[shard]! },
          (_, row) => start + starts[shard]! + row,
        );
        const numbers = [...real, ...real.map((each) => each + 100)];
        return Float32Array.from(
          numbers.flatMap((each) => Array<number>(qualityFeatures).fill(each)),
        );
      };
      tally.begin({ evaluation: 0, start, count: 5 });
      for (const shards of [[1], [0, 2]])
        tally.accept(
          shards.map((shard) => ({ shard, loss: 0, metrics: {} })),
          shards.map(answerOf),
        );
      tally.complete(start === 5, 3);
    }
    const all = [...Array(10).keys()];
    assert.deepEqual(scored, [all, all.map((each) => each + 100)]);
  });
});
