import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  arithmeticHas,
  type ArithmeticSwitch,
  arithmeticSwitches,
  checkSwitchList,
  formatArithmetic,
  lastArithmeticWithout,
  newestArithmetic,
  optionToTurnOff,
  parseArithmetic,
  resolveArithmetic,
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
  [
    10,
    [
      'ordersSumsOnGpu',
      'rewritesCpuGraphs',
      'augmentsPairsAlike',
      'keepsChannelsLast',
      'correctsSingleColumns',
      'repairsCrops',
      'checksIndices',
    ],
  ],
  [11, ['batchesTimeSteps', 'fusesRelu6']],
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

  test('a released version gains no switch', () => {
    assert.deepEqual(
      arithmeticSwitches.filter((name) => arithmeticHas(released.at(-1)![0], name)),
      released.flatMap(([, names]) => names),
    );
  });
});

describe('--arithmetic-without', () => {
  const without = (arithmeticWithout: string) =>
    resolveArithmetic({ arithmetic: newestArithmetic, arithmeticWithout });

  test("turns off one switch alone, also through a worker's environment", () => {
    for (const name of arithmeticSwitches) {
      const arithmetic = parseArithmetic(formatArithmetic(without(name)));
      assert.deepEqual(
        arithmeticSwitches.filter((each) => !arithmeticHas(arithmetic, each)),
        [name],
      );
    }
  });

  test('is advised together with the switches that are off already', () => {
    assert.equal(
      optionToTurnOff('pinsCudnnEngine', without('sumsShardsOnGpu')).print(),
      '--arithmetic-without sumsShardsOnGpu,pinsCudnnEngine',
    );
  });

  test('sorts its switches, and refuses unknown ones', () => {
    assert.equal(
      checkSwitchList('--flag', 'ordersSums,tunesXla,ordersSums'),
      'tunesXla,ordersSums',
    );
    for (const value of ['', 'tunesXla,', 'tunesxla', 'toString', 7])
      assert.throws(() => checkSwitchList('--flag', value), /The switches are usesOneDnn, /);
  });
});
