import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { rankGpus } from './rank-gpus.ts';

const models = {
  T400: [2048, '7.5'],
  RTX3090: [24_576, '8.6'],
  RTX4090: [24_564, '8.9'],
  K80: [11_441, '3.7'],
  A100: [81_920, '8.0'],
  Unknown: [undefined, undefined],
  'A100 MIG 1g.10gb': [undefined, undefined],
  'A100 MIG 1g.10gb+me': [undefined, undefined],
  'A100 MIG 3g.40gb': [undefined, undefined],
  'A100 MIG 1c.3g.40gb': [undefined, undefined],
} as const;

describe('GPU ranking', () => {
  for (const [names, order] of [
    [
      ['T400', 'RTX4090'],
      [1, 0],
    ],
    [
      ['T400', 'T400', 'RTX4090'],
      [2, 0, 1],
    ],
    [
      ['RTX3090', 'RTX4090'],
      [1, 0],
    ],
    [
      ['RTX3090', 'RTX4090', 'RTX3090'],
      [0, 2, 1],
    ],
    [
      ['K80', 'K80', 'T400'],
      [2, 0, 1],
    ],
    [
      ['T400', 'Unknown', 'Unknown'],
      [1, 2, 0],
    ],
    [
      ['A100 MIG 1g.10gb', 'A100 MIG 1g.10gb', 'A100'],
      [2, 0, 1],
    ],
    [
      ['A100 MIG 3g.40gb', 'A100 MIG 3g.40gb', 'A100'],
      [2, 0, 1],
    ],
    [
      ['A100 MIG 1g.10gb', 'A100 MIG 1g.10gb', 'A100 MIG 3g.40gb'],
      [2, 0, 1],
    ],
    [
      ['A100 MIG 1c.3g.40gb', 'A100 MIG 1c.3g.40gb', 'A100 MIG 3g.40gb'],
      [2, 0, 1],
    ],
    [
      ['T400', 'T400', 'A100 MIG 1g.10gb+me'],
      [2, 0, 1],
    ],
  ] as const)
    test(`prefers the ${names[order[0]]} among ${names.join(', ')}`, () => {
      const gpus = names.map((name, index) => {
        const [mebibytes, computeCapability] = models[name];
        const memoryBytes = mebibytes && mebibytes * 2 ** 20;
        return { index, uuid: `GPU-${index}`, name, memoryBytes, computeCapability };
      });
      assert.deepEqual(
        rankGpus(gpus, gpus).map(({ index }) => index),
        order,
      );
    });
});
