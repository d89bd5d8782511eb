import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { BackendChoice } from '@lockstep/shared';
import { processesFor } from './devices.ts';

const count = (backend: BackendChoice, cores: number, threads?: number, gibibytes = 64) =>
  processesFor({ backend, threads }, {}, undefined, { cores, memoryBytes: gibibytes * 2 ** 30 });

describe('processesFor', () => {
  test('uses all cores of a machine, as far as its memory allows', async () => {
    assert.equal(await count('jit', 16), 1);
    assert.equal(await count('jit', 24), 2);
    assert.equal(await count('tensorflow', 8, 1), 8);
    assert.equal(await count('wasm', 8), 8);
    assert.equal(await count('wasm', 8, undefined, 4), 3);
    assert.equal(await count('webgpu', 8), 1);
  });
});
