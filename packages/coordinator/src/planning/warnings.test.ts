import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Manifest, Recipe, Schedule, StateParameter } from '@lockstep/shared';
import type { RunPlan } from './plan.ts';
import { unsuitableSchedules, unsuitableShards } from './warnings.ts';

const initializer = { kind: 'constant', value: 0 } as const;
const mean: StateParameter = {
  name: 'norm/moving_mean',
  shape: [1],
  offset: 0,
  initializer,
  momentum: 0.9,
};
const withState = (...parameters: StateParameter[]): Manifest => ({
  parameters: [],
  length: 0,
  topology: {},
  state: { parameters, length: parameters.length },
});

describe('planning warnings', () => {
  test('warn of batch normalization only for shards of one or two samples', () => {
    const manifests = {
      normal: withState(mean),
      frozen: withState({ ...mean, frozen: true }),
      spectral: withState({ ...mean, normalizes: 'a/kernel' }),
      plain: { parameters: [], length: 0, topology: {} },
    };
    const [sentence, ...more] = unsuitableShards(manifests, { batchSize: 11, shardCount: 4 });
    assert.deepEqual(more, []);
    assert.match(
      sentence!.print(),
      /^Batch normalization \(normal\) .* shards of 2 samples are too small .*lower --shards 4, or raise --batch-size 11/,
    );
    assert.match(
      unsuitableShards(manifests, { batchSize: 4, shardCount: 4 })[0]!.print(),
      /shards of one sample/,
    );
    assert.match(
      unsuitableShards(manifests, { batchSize: 1, shardCount: 1 })[0]!.print(),
      /too small for it: raise --batch-size 1, or use instance or layer normalization\.$/,
    );
    assert.deepEqual(unsuitableShards(manifests, { batchSize: 12, shardCount: 4 }), []);
    assert.deepEqual(
      unsuitableShards({ ...manifests, normal: withState() }, { batchSize: 4, shardCount: 4 }),
      [],
    );
  });

  test('warn of a learning rate that reaches 0 before the run ends', () => {
    const warningsOf = (schedule: Schedule, totalSteps: number, run = {}): string[] => {
      const recipe = {
        optimizers: { net: { kind: 'sgd', learningRate: 0.1, schedule } },
      } as unknown as Recipe;
      return unsuitableSchedules({ recipe, run: run as RunPlan['run'], totalSteps }, undefined);
    };
    for (const schedule of [
      { kind: 'cosine', steps: 200 },
      { kind: 'linear', steps: 200, warmupSteps: 50 },
    ] as const) {
      assert.match(
        warningsOf(schedule, 1200).join(),
        /^The learning rate of net is 0 after 200 steps, and the other 1000 train nothing\. Leave/,
      );
      assert.match(
        warningsOf(schedule, 1200, { scheduleSteps: 200 }).join(),
        /They were planned when the run began/,
      );
      assert.deepEqual(warningsOf(schedule, 200), []);
      assert.deepEqual(warningsOf({ ...schedule, to: 0.01 }, 1200), []);
    }
    // 0.1 to the power of 45 times 0.1 is less than float32 has.
    assert.match(
      warningsOf({ kind: 'step', every: 10, factor: 0.1 }, 1200).join(),
      /is 0 after 4[45]0 steps/,
    );
    assert.match(
      warningsOf({ kind: 'constant', warmupSteps: 50 }, 50).join(),
      /still rises when the run ends/,
    );
    assert.deepEqual(warningsOf({ kind: 'constant' }, 50), []);
  });

  test('combine networks with the same learning rate problem into one', () => {
    const warmingUp = (warmupSteps: number) => ({
      kind: 'sgd',
      learningRate: 0.1,
      schedule: { kind: 'constant', warmupSteps },
    });
    const recipe = {
      optimizers: { a: warmingUp(20), b: warmingUp(30), c: warmingUp(20), d: warmingUp(2) },
    } as unknown as Recipe;
    assert.deepEqual(
      unsuitableSchedules({ recipe, run: {} as RunPlan['run'], totalSteps: 5 }, undefined),
      [
        'The learning rate of a, c still rises when the run ends: its warm-up has 20 steps, and the run 5.',
        'The learning rate of b still rises when the run ends: its warm-up has 30 steps, and the run 5.',
      ],
    );
  });
});
