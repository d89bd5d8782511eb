import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  arithmeticHas,
  type ArithmeticSwitch,
  lastArithmeticWithout,
  newestArithmetic,
} from './arithmetic.ts';

/** Several of these show only on a real GPU, where no stored run would notice a change. */
const released: readonly (readonly [number, readonly ArithmeticSwitch[]])[] = [
  [2, ['usesOneDnn', 'shortensGradients', 'composesLayerNorm']],
  [3, ['gathersEmbeddings', 'composesGelu']],
  [4, ['completesSecondDerivatives', 'repairsMixedTypes']],
  [5, ['sumsShardsOnGpu', 'fusesGpuKernels', 'correctsOperations', 'shortensFingerprint']],
  [6, ['sumsNormInBlocks', 'drawsPortableNoise', 'slicesLargeMatrices', 'tunesXla']],
  [7, ['addsLayerLosses', 'leavesLargeGraphsUnoptimized']],
  [8, ['pinsCudnnEngine']],
  [9, ['ordersSums']],
];

describe('arithmetic versions', () => {
  test('enables a switch from the version that added it, but not for unversioned runs', () => {
    for (const [version, names] of released)
      for (const name of names) {
        const versions = [undefined, version - 1, version, newestArithmetic];
        assert.deepEqual(
          versions.map((each) => arithmeticHas(each, name)),
          [false, false, true, true],
          name,
        );
        assert.equal(lastArithmeticWithout(name), version - 1, name);
      }
  });
});
