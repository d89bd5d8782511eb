import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { cudnnFits, isOlder, newerDriverNeeded, tensorflowFit } from './cuda-support.ts';

describe('CUDA support', () => {
  test('tells native, JIT-compiled and missing code apart by compute capability', () => {
    const fits = {
      '5.2': 'none',
      '6.1': 'ready',
      '7.5': 'ready',
      '8.6': 'ready',
      '8.9': 'ready',
      '9.0': 'ready',
      '10.0': 'compiles',
      '12.0': 'compiles',
    };
    for (const [capability, fit] of Object.entries(fits))
      assert.equal(tensorflowFit(capability), fit, capability);
  });

  test('cuDNN has no code for GPUs before 7.5 from version 9.11 on', () => {
    assert.deepEqual(
      [cudnnFits('9.28.0.42', '7.0'), cudnnFits('9.28.0.42', '7.5'), cudnnFits('9.10.2.21', '7.0')],
      [false, true, true],
    );
  });

  test('derives the required driver from the GPU generation', () => {
    const needed = (driver: string): unknown[] =>
      [undefined, '8.9', '9.0', '12.0'].map((gpu) => newerDriverNeeded(driver, gpu));
    assert.deepEqual(needed('470.82.01'), ['525.60', '525.60', '555', '570']);
    assert.deepEqual(needed('535.161.08'), [undefined, undefined, '555', '570']);
    assert.deepEqual(needed('555.42.06'), [undefined, undefined, undefined, '570']);
    assert.deepEqual(needed('570.86.15'), [undefined, undefined, undefined, undefined]);
  });

  test('versions are compared by number', () => {
    assert.deepEqual(
      [
        isOlder('9.9', '9.11'),
        isOlder('9.11', '9.11'),
        isOlder('10.0', '9.11'),
        isOlder('570.26', '570'),
      ],
      [true, false, false, false],
    );
  });
});
