import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { RunSettings } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import { placeWorkers } from './place-workers.ts';

const log = { debug: assert.fail, info: assert.fail, warn: assert.fail, error: assert.fail };

/** The backend that a worker with `--backend auto` tries first, if it is started by hand. */
async function firstBackend(checkpoint?: string, config?: string): Promise<string | undefined> {
  const { order } = await placeWorkers(
    { backend: 'auto', spawn: false } as Options,
    {
      recipeFile: undefined,
      run: {} as RunSettings,
      weights: [],
      past: { checkpoint, config },
    },
    log,
    { defer: () => {} },
  );
  return order.backends[0];
}

describe('the backend of workers that are started by hand', () => {
  test('is jit in a new run', async () => assert.equal(await firstBackend(), 'jit'));

  test('is that of the run which --config repeats', async () =>
    assert.equal(await firstBackend(undefined, 'wasm'), 'wasm'));

  test('is that of the checkpoint in a resumed run', async () =>
    assert.equal(await firstBackend('tensorflow', 'wasm'), 'tensorflow'));
});
