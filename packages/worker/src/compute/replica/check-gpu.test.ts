import assert from 'node:assert/strict';
import { test } from 'node:test';
import { atOnce, createOptimizer } from '@lockstep/shared';
import { optimizersByKernel } from './check-gpu.ts';

test('the GPU self-check runs the right kernel for each optimizer', () => {
  const [weights, gradient] = [new Float32Array(4), new Float32Array(4)];
  for (const [kernel, specs] of Object.entries(optimizersByKernel))
    for (const spec of specs) {
      const optimizer = atOnce(createOptimizer(spec, weights));
      assert.equal(optimizer.begin(weights, gradient).task.kernel, kernel);
    }
});
