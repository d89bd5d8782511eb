import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Manifest, Manifests, StateParameter } from '@lockstep/shared';
import { advise, withoutPlanner } from './advise.ts';
import { findNoisyBatchNorm } from './batch-normalization.ts';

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

const others = {
  frozen: withState({ ...mean, frozen: true }),
  spectral: withState({ ...mean, normalizes: 'a/kernel' }),
  plain: { parameters: [], length: 0, topology: {} },
};

function adviceFor(manifests: Manifests, batchSize: number, shardCount: number) {
  const finding = findNoisyBatchNorm(manifests, { batchSize, shardCount });
  return finding && advise(finding, withoutPlanner).print();
}

describe('findNoisyBatchNorm', () => {
  const manifests = { normal: withState(mean), ...others };

  test('advises fewer shards or a larger batch below three samples', () => {
    assert.match(
      adviceFor(manifests, 11, 4)!,
      /^Batch normalization \(normal\) .* shards of 2 samples are too small.* --shards 3 /,
    );
    assert.match(adviceFor(manifests, 4, 4)!, /shards of one sample.* --shards 1 /);
    assert.match(adviceFor(manifests, 1, 1)!, / --batch-size 3 --shards 1 /);
  });

  test('ignores larger shards, frozen layers and spectral normalization', () => {
    assert.equal(adviceFor(manifests, 12, 4), undefined);
    assert.equal(adviceFor({ ...others, normal: withState() }, 4, 4), undefined);
  });
});
