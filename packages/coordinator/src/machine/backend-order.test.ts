import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { hasLargeBase, keepingBackend, orderBackends } from './backend-order.ts';

describe('--backend auto', () => {
  test('prefers jit, but TensorFlow for a large pretrained model', () => {
    assert.deepEqual(orderBackends({}).backends, ['jit', 'tensorflow', 'wasm']);
    assert.deepEqual(orderBackends({}, true).backends, ['tensorflow', 'jit', 'wasm']);
  });

  test('counts a model as large by the memory that widening its frozen weights takes', () => {
    const isLarge = (weights: number) =>
      hasLargeBase({ bytes: (_, { frozenBytes }) => weights * frozenBytes }, {} as never);
    assert.deepEqual([isLarge(135e6), isLarge(360e6)], [false, true]);
  });

  test('leaves out jit for settings that it lacks', () => {
    for (const flags of [
      { execution: 'eager' },
      { execution: 'xla' },
      { precision: 'bf16' },
    ] as const) {
      assert.deepEqual(orderBackends(flags).backends, ['tensorflow', 'wasm']);
      assert.deepEqual(orderBackends(flags).gpuBackends, ['cuda']);
    }
  });

  test('keeps the backend with which a run began, on GPUs and CPUs', () => {
    const order = orderBackends({});
    assert.deepEqual(keepingBackend(order, 'wasm'), {
      gpuBackends: [],
      backends: ['wasm', 'jit', 'tensorflow'],
      reason: 'the run began on wasm',
    });
    assert.deepEqual(keepingBackend(order, undefined).gpuBackends, ['cuda', 'jit']);
    assert.deepEqual(keepingBackend(order, 'jit').gpuBackends, ['jit']);
    assert.deepEqual(keepingBackend(order, 'cuda'), { ...order, gpuBackends: ['cuda'] });
  });
});
