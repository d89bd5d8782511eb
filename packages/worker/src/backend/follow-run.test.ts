import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import { followRun, leavesJit, type Switchable } from './follow-run.ts';

/** A worker that starts on jit. The fingerprint of its computations is the name of their backend. */
async function follow(backends: string[], installed: string[], failing?: string) {
  let current = 'jit';
  const warnings: string[] = [];
  const compute = await followRun(
    { backends },
    {
      gpu: undefined,
      current: () => ({ backend: current }),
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

/** Where a worker ends up that starts with the first of `onGpu`, the backends that work on its GPU. */
async function followOnGpu(
  run: { gpuBackends: string[]; backends: string[] },
  gpu: 'named' | 'found',
  onGpu: string[],
): Promise<string> {
  let current: ReturnType<Switchable['current']> = { backend: onGpu[0]!, isOnGpu: true };
  await followRun(
    run,
    {
      gpu,
      current: () => current,
      hasTensorFlow: () => false,
      async load(backend, isOnGpu) {
        if (isOnGpu && !onGpu.includes(backend))
          throw new LockstepError('backend-unavailable', 'missing');
        current = { backend, ...(isOnGpu && { isOnGpu }) };
      },
      createCompute: async () => ({}) as never,
    },
    { debug() {}, warn() {} },
  );
  return `${current.backend} on the ${current.isOnGpu ? 'GPU' : 'CPU'}`;
}

describe('a worker with --backend auto', () => {
  const usual = ['jit', 'tensorflow', 'wasm'];

  test("takes the first of the run's backends that it has", async () => {
    assert.deepEqual(await follow(usual, usual), ['jit']);
    assert.deepEqual(await follow(['tensorflow', 'jit'], usual), ['tensorflow']);
    assert.deepEqual(await follow(['tensorflow', 'jit'], ['jit', 'wasm']), ['jit']);
    assert.deepEqual(await follow(['unknown', 'cuda', 'wasm'], usual), ['wasm']);
  });

  test("takes the run's backend on its GPU, also where cuda is installed", async () => {
    const both = ['cuda', 'jit'];
    for (const gpu of ['named', 'found'] as const) {
      const join = (gpuBackends: string[], onGpu: string[]) =>
        followOnGpu({ gpuBackends, backends: usual }, gpu, onGpu);
      assert.equal(await join(both, both), 'cuda on the GPU');
      assert.equal(await join(both, ['jit']), 'jit on the GPU');
      assert.equal(await join(['jit'], both), 'jit on the GPU');
    }
  });

  test('follows a run to the CPU, unless --gpu names its GPU', async () => {
    const ofCpus = { gpuBackends: [], backends: usual };
    assert.equal(await followOnGpu(ofCpus, 'found', ['cuda', 'jit']), 'jit on the CPU');
    assert.equal(await followOnGpu(ofCpus, 'named', ['cuda', 'jit']), 'jit on the GPU');
    const ofXla = { gpuBackends: ['cuda'], backends: ['tensorflow', 'wasm'] };
    assert.equal(await followOnGpu(ofXla, 'found', ['jit']), 'tensorflow on the CPU');
    assert.equal(await followOnGpu(ofXla, 'named', ['jit']), 'jit on the GPU');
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
