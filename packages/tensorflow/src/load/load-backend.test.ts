import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type BackendName,
  backendNames,
  DriverError,
  type Gpu,
  LockstepError,
  system,
  type Tf,
} from '@lockstep/shared';
import type { Backend } from '../backend/backend.ts';
import { loadBackend, type Loaders } from './load-backend.ts';

const gpus: Gpu[] = [
  { index: 0, uuid: 'GPU-a', name: 'first' },
  { index: 1, uuid: 'GPU-b', name: 'second' },
];
const missing = (backend: string) =>
  new LockstepError('backend-unavailable', `${backend} is missing`);

/** Loaders that work, except where told otherwise, and record what was tried. */
function loaders(
  broken: Partial<Record<BackendName | 'jit on a GPU' | 'findGpus', Error>>,
  visible: Gpu[] = gpus,
  cuda: 'store' | 'addon' | 'missing' = 'store',
) {
  const tried: string[] = [];
  const loader = (name: BackendName) => async (gpu?: Gpu | number) => {
    const index = typeof gpu === 'object' ? gpu.index : gpu;
    tried.push(index === undefined ? name : `${name} ${index}`);
    const error = broken[name === 'jit' && gpu !== undefined ? 'jit on a GPU' : name];
    if (error !== undefined) throw error;
    return { name, device: '', tf: {} as Tf, compile: (eager) => eager } satisfies Backend;
  };
  const all: Loaders = {
    async findGpus() {
      if (broken.findGpus !== undefined) throw broken.findGpus;
      return { gpus: visible };
    },
    findCuda: () => (cuda === 'missing' ? undefined : cuda),
    onCpu: { jit: loader('jit'), tensorflow: loader('tensorflow'), wasm: loader('wasm') },
    onGpu: { cuda: loader('cuda'), jit: loader('jit') },
    onAdapter: { webgpu: loader('webgpu') },
  };
  return { tried, all };
}

const oldCard = { 'jit on a GPU': new LockstepError('gpu-unavailable', 'Too old.') };

describe('loadBackend auto', () => {
  it('takes the first visible GPU', async () => {
    const { tried, all } = loaders({});
    const { backend, skipped } = await loadBackend('auto', undefined, all);
    assert.deepEqual([backend.name, tried, skipped], ['cuda', ['cuda 0'], []]);
  });

  it('takes the next GPU if the driver has lost the first', async () => {
    const { tried, all } = loaders({}, gpus.slice(1));
    await loadBackend('auto', undefined, all);
    assert.deepEqual(tried, ['cuda 1']);
  });

  it('falls back to jit without a GPU, and says why', async () => {
    const { tried, all } = loaders({}, []);
    const { backend, skipped } = await loadBackend('auto', undefined, all);
    assert.deepEqual([backend.name, tried], ['jit', ['jit']]);
    assert.equal(skipped[0]?.backend, 'cuda');
    assert.match(skipped[0]?.reason ?? '', /no visible GPU/);
  });

  it("falls back to wasm last, and lists each backend's failure in order", async () => {
    const noDriver = new LockstepError('gpu-unavailable', 'no nvidia-smi');
    const { tried, all } = loaders({
      findGpus: noDriver,
      jit: missing('AVX2'),
      tensorflow: missing('tensorflow'),
    });
    const { backend, skipped } = await loadBackend('auto', undefined, all);
    assert.deepEqual([backend.name, tried], ['wasm', ['jit', 'tensorflow', 'wasm']]);
    assert.deepEqual(skipped, [
      { backend: 'cuda', reason: 'no nvidia-smi', level: 'debug' },
      { backend: 'jit', reason: 'AVX2 is missing', level: 'warn' },
      { backend: 'tensorflow', reason: 'tensorflow is missing', level: 'debug' },
    ]);
  });

  it('warns of a slow or broken driver, but not of a missing one', async () => {
    for (const [fault, level] of [
      ['slow', 'warn'],
      ['missing', 'debug'],
      ['broken', 'warn'],
    ] as const) {
      const { skipped } = await loadBackend(
        'auto',
        undefined,
        loaders({ findGpus: new DriverError(fault, 'no answer') }).all,
      );
      assert.deepEqual(skipped, [{ backend: 'cuda', reason: 'no answer', level }]);
    }
  });

  it('takes jit on the GPU without cuda, and warns only if that is broken', async () => {
    const absent = loaders({}, gpus, 'missing');
    const { gpu, skipped } = await loadBackend('auto', undefined, absent.all);
    assert.deepEqual([gpu, absent.tried, skipped], [gpus[0], ['jit 0'], []]);
    const { tried, all } = loaders({ cuda: missing('cuda') });
    const [first] = (await loadBackend('auto', undefined, all)).skipped;
    assert.deepEqual([tried, first!.level], [['cuda 0', 'jit 0'], 'warn']);
  });

  it('falls back to the CPU with a warning if the card fails', async () => {
    const { tried, all } = loaders(oldCard, gpus, 'missing');
    const { gpu, skipped } = await loadBackend('auto', undefined, all);
    assert.deepEqual([gpu, tried, skipped[0]!.level], [undefined, ['jit 0', 'jit'], 'warn']);
  });

  it('falls back to wasm if the GPU build of TensorFlow computes on the CPU', async () => {
    const second = new LockstepError('backend-unavailable', 'can hold only one');
    const { tried, all } = loaders({
      cuda: new LockstepError('gpu-unavailable', 'computes on the CPU'),
      ...oldCard,
      jit: missing('jit'),
      tensorflow: second,
    });
    const { backend, skipped } = await loadBackend('auto', undefined, all);
    assert.deepEqual(
      [backend.name, tried],
      ['wasm', ['cuda 0', 'jit 0', 'jit', 'tensorflow', 'wasm']],
    );
    assert.deepEqual(
      skipped.map(({ backend: name }) => name),
      ['cuda', 'jit', 'jit', 'tensorflow'],
    );
  });

  it('never takes webgpu, not even when nothing else works', async () => {
    const { tried, all } = loaders({
      cuda: missing('cuda'),
      ...oldCard,
      jit: missing('jit'),
      tensorflow: missing('tensorflow'),
      wasm: missing('wasm'),
    });
    await assert.rejects(loadBackend('auto', undefined, all), /wasm is missing/);
    assert.deepEqual(tried, ['cuda 0', 'jit 0', 'jit', 'tensorflow', 'wasm']);
  });

  it('rethrows internal errors instead of falling back', async () => {
    const { all } = loaders({ cuda: new TypeError('defect') });
    await assert.rejects(loadBackend('auto', undefined, all), TypeError);
  });
});

describe('loadBackend with --gpu', () => {
  it('uses the chosen GPU or fails, without falling back', async () => {
    for (const choice of ['auto', 'cuda'] as const) {
      const works = loaders({});
      assert.equal((await loadBackend(choice, '1', works.all)).backend.name, 'cuda');
      const fails = loaders({ cuda: missing('cuda') });
      await assert.rejects(loadBackend(choice, '1', fails.all), /cuda is missing/);
      assert.deepEqual([works.tried, fails.tried], [['cuda 1'], ['cuda 1']]);
    }
  });

  it('takes jit if it is named, or if lockstep-native has installed no cuda', async () => {
    for (const [choice, cuda, expected] of [
      ['jit', 'store', ['jit 1']],
      ['auto', 'missing', ['jit 1']],
      ['auto', 'addon', ['cuda 1', 'jit 1']],
    ] as const) {
      const { tried, all } = loaders({ cuda: missing('cuda') }, gpus, cuda);
      assert.equal((await loadBackend(choice, '1', all)).gpu, gpus[1]);
      assert.deepEqual(tried, expected);
    }
  });

  it(
    'refuses a card on which jit fails, and advises cuda unless the card is at fault',
    { skip: !system.hasCudaBackend && 'needs a system with cuda' },
    async () => {
      const { tried, all } = loaders({ 'jit on a GPU': missing('AVX2') }, gpus, 'missing');
      await assert.rejects(loadBackend('auto', '1', all), /missing .*lockstep-native --cuda/);
      assert.deepEqual(tried, ['jit 1']);
      await assert.rejects(
        loadBackend('auto', '1', loaders(oldCard, gpus, 'missing').all),
        /old\.$/,
      );
    },
  );

  it('selects a webgpu adapter by index without querying the NVIDIA driver', async () => {
    const { tried, all } = loaders({
      findGpus: new LockstepError('gpu-unavailable', 'no nvidia-smi'),
    });
    assert.equal((await loadBackend('webgpu', '1', all)).backend.name, 'webgpu');
    assert.deepEqual(tried, ['webgpu 1']);
  });

  it('rejects --gpu with a CPU backend', async () => {
    await assert.rejects(
      loadBackend('wasm', '0', loaders({}).all),
      /a GPU was selected, but the backend wasm/,
    );
  });
});

describe('loadBackend by name', () => {
  it('loads only the named backend', async () => {
    for (const choice of backendNames) {
      const { tried, all } = loaders({});
      assert.equal((await loadBackend(choice, undefined, all)).backend.name, choice);
      assert.equal(tried.length, 1);
      const broken = loaders({ [choice]: missing(choice) });
      await assert.rejects(
        loadBackend(choice, undefined, broken.all),
        new RegExp(`${choice} is missing`),
      );
      assert.equal(broken.tried.length, 1);
    }
  });

  it('cuda without a driver fails as a GPU problem', async () => {
    const { all } = loaders({ findGpus: new LockstepError('gpu-unavailable', 'no nvidia-smi') });
    await assert.rejects(
      loadBackend('cuda', undefined, all),
      (error: LockstepError) => error.code === 'gpu-unavailable',
    );
  });
});
