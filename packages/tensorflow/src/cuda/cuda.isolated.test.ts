import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { loadBackend, ownLoaders } from '../load/load-backend.ts';

const gpus = [0, 1, 2].map((index) => ({ index, uuid: `GPU-${index}`, name: 'L4' }));

describe('loadCuda', () => {
  test('makes only the GPU of --gpu visible before the driver starts', async (t) => {
    // An empty installation ends the loading before NVIDIA's driver and TensorFlow start.
    const store = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
    t.after(() => rmSync(store, { recursive: true }));
    mkdirSync(join(store, 'cuda'));
    process.env['LOCKSTEP_NATIVE_DIR'] = store;
    const loaders = { ...ownLoaders, findGpus: async () => ({ gpus }) };
    for (const { index, uuid } of gpus.toReversed()) {
      await assert.rejects(loadBackend('cuda', String(index), loaders), /no readable build\.json/);
      assert.equal(process.env['CUDA_VISIBLE_DEVICES'], uuid);
    }
  });
});
