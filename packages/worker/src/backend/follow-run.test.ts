import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import { followRun, leavesJit } from './follow-run.ts';

/** A worker that starts on jit. The fingerprint of its computations is the name of their backend. */
async function follow(backends: string[], installed: string[], failing?: string) {
  let current = 'jit';
  const warnings: string[] = [];
  const compute = await followRun(
    { backends },
    {
      current: () => current,
      hasTensorFlow: () => installed.includes('tensorflow'),
      async load(name) {
        if (!installed.includes(name)) throw new LockstepError('backend-unavailable', 'missing');
        current = name;
      },
      async createCompute() {
        const own = current;
        const fingerprint = async () => (own === failing ? assert.fail('too large') : own);
        return { fingerprint, dispose() {} } as never;
      },
    },
    { debug() {}, warn: (sentence) => void warnings.push(sentence as string) },
  );
  return [await compute.fingerprint(), ...warnings];
}

describe('a worker with --backend auto', () => {
  const usual = ['jit', 'tensorflow', 'wasm'];

  test("takes the first of the run's backends that it has", async () => {
    assert.deepEqual(await follow(usual, usual), ['jit']);
    assert.deepEqual(await follow(['tensorflow', 'jit'], usual), ['tensorflow']);
    assert.deepEqual(await follow(['tensorflow', 'jit'], ['jit', 'wasm']), ['jit']);
    assert.deepEqual(await follow(['unknown', 'cuda', 'wasm'], usual), ['wasm']);
  });

  test('knows beforehand whether it will leave jit', async () => {
    for (const installed of [usual, ['jit', 'wasm']])
      for (const backends of [usual, ['tensorflow', 'jit'], ['unknown', 'cuda', 'wasm'], []]) {
        const [taken] = await follow(backends, installed);
        const hasTensorFlow = (): boolean => installed.includes('tensorflow');
        assert.equal(leavesJit({ backends }, hasTensorFlow), taken !== 'jit');
      }
  });

  test('gives a model with which jit fails to TensorFlow, and says so', async () => {
    assert.deepEqual(await follow(usual, usual, 'jit'), [
      'tensorflow',
      'This model runs on TensorFlow, since jit failed with it: too large',
    ]);
    await assert.rejects(follow(usual, ['jit', 'wasm'], 'jit'), /too large/);
  });
});
