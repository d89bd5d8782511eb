import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { orderFor } from './choose-devices.ts';

describe('orderFor', () => {
  const resumed = { checkpoint: 'jit', config: 'jit', deviceKind: 'cpu' } as const;

  test('lets a run of jit move from CPUs to GPUs', () =>
    assert.deepEqual(orderFor({ precision: 'float32' }, 'jit', resumed).gpuBackends, ['jit']));

  test('keeps a resume with tf32 on the CPUs, but not a new run with its options', () => {
    const tf32 = { precision: 'tf32' } as const;
    assert.deepEqual(orderFor(tf32, 'jit', resumed).gpuBackends, []);
    assert.deepEqual(orderFor(tf32, 'jit', { ...resumed, checkpoint: undefined }).gpuBackends, [
      'jit',
    ]);
  });

  test('leaves GPUs to cuda after jit has failed there', () => {
    const past = { checkpoint: undefined, config: undefined, keepsJitOnCpus: true };
    assert.deepEqual(orderFor({}, 'auto', past).gpuBackends, ['cuda']);
  });
});
