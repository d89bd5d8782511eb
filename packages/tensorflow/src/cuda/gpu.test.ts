import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { updateKernels } from './gpu.ts';

describe('GPU kernels', () => {
  test('optimizer kernel IDs match the enum in the CUDA source', () => {
    const source = readFileSync(new URL('../../cuda/kernels.cu', import.meta.url), 'utf8');
    const rules = /enum Rule \{([^}]*)\}/.exec(source)![1]!.match(/\w+/g)!;
    assert.deepEqual(updateKernels, Object.fromEntries(rules.map((name, index) => [name, index])));
  });
});
