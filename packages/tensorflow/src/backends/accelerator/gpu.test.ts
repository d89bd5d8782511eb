import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { updateKernels } from './gpu.ts';

test("the optimizers' kernels have the numbers that the CUDA source gives them", () => {
  const source = readFileSync(new URL('../../../cuda/kernels.cu', import.meta.url), 'utf8');
  const rules = /enum Rule \{([^}]*)\}/.exec(source)![1]!.match(/\w+/g)!;
  assert.deepEqual(updateKernels, Object.fromEntries(rules.map((name, index) => [name, index])));
});
