import { describe, test } from 'node:test';
import { useRepairs } from '../../packages/tensorflow/src/index.ts';
import { tfjsNodeBackend } from '../../packages/tensorflow/src/native/graph/backend.ts';
import { addedGradientTests } from '../numerics/added-gradients.ts';
import { drawnGradientTests } from '../numerics/drawn-gradients.ts';
import { loadNative } from '../support/tensorflow.ts';

describe('added gradients on tensorflow', () => {
  for (const [title, run] of [...addedGradientTests, ...drawnGradientTests])
    test(title, async (t) => {
      const tf = await loadNative(t);
      if (tf === undefined) return;
      useRepairs(tf);
      run(tfjsNodeBackend('tensorflow', 'CPU', tf));
    });
});
