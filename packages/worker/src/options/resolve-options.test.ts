import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { test } from 'node:test';
import { defaultName } from './resolve-options.ts';

test("a worker's default name has its host, its pid or GPU, and a unique suffix", () => {
  assert.equal(
    defaultName({ gpu: undefined }, '0123456789abcdef'),
    `${hostname()}-${process.pid}-012345`,
  );
  assert.equal(
    defaultName({ gpu: 'MIG-GPU-1/2/3' }, 'fedcba9876543210'),
    `${hostname()}-gpuMIG-GPU-1-2-3-fedcba`,
  );
});
