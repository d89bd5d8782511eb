/**
 * A round on a fake GPU, whose kernels run only when the host waits for them. The real backend
 * needs CUDA, so its tests (test/gpu/stand-in/rounds.ts) are not among the quick ones.
 */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import { streams, type Tensor, type Tf } from '@lockstep/shared';
import type { DeviceFlat } from '@lockstep/tensorflow';
import { openOnGpu } from './on-gpu.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');

function createFakeGpu() {
  const pageBytes = 1024;
  const pages: Tensor[] = [];
  const queued: (() => void)[] = [];
  /** The backend `cpu` returns a tensor's own memory, and throws if the tensor is disposed. */
  const view = ({ address, length }: DeviceFlat) => {
    const start = (address % pageBytes) / 4;
    return pages[Math.floor(address / pageBytes)]!.dataSync().subarray(start, start + length);
  };
  return {
    flatOf: (tensor: Tensor) => ({
      address: pageBytes * (pages.push(tensor) - 1),
      length: tensor.size,
    }),
    allocate: (length: number) => ({ tensor: tf.zeros([length]) }),
    add: (sum: DeviceFlat, left: DeviceFlat, right: DeviceFlat) =>
      queued.push(() => view(sum).set(view(left).map((value, at) => value + view(right)[at]!))),
    round() {},
    wait: () => queued.splice(0).forEach((kernel) => kernel()),
  };
}

const buckets = [
  { start: 2, end: 4 },
  { start: 0, end: 2 },
];

/** Returns a cache of stages that compute this gradient and loss, whole or in two buckets. */
function createFakeStages(gradient: number[], loss: number) {
  const obtain = (_round: unknown, _shard: unknown, { cut }: { cut: string }) => {
    const order = cut === 'buckets' ? buckets : [{ start: 0, end: 4 }];
    const results = order.map(({ start, end }) => [gradient.slice(start, end)]);
    results[0]!.push([loss]);
    const next = () => results.shift()!.map((values) => tf.tensor1d(values));
    return { order, metricNames: [], begin: () => ({ next, close() {} }) };
  };
  return { obtain };
}

/** Opens a round of shard 1, for a model with two dropout layers. */
function openRound(gradient: number[], loss: number) {
  const gpu = createFakeGpu();
  const drawn: unknown[] = [];
  const dropout = { spec: { shape: [16], distribution: 'uniform' }, shape: [2, 16] };
  const context = {
    backend: { tf },
    held: { tensors: () => ({}) },
    recipe: { phases: [{ inputs: [] }] },
    runner: { compiledFor: () => ({ noise: [dropout, dropout] }) },
    device: {
      accelerator: {
        upload() {},
        download: (tensors: Tensor[]) => tensors.map((tensor) => tensor.dataSync().slice()),
      },
      memory: { gpu: () => gpu, wait: gpu.wait },
      noise: { draws: () => true, draw: (...given: unknown[]) => drawn.push(given.at(-1)) },
    },
  };
  const random = {
    declared: [],
    coordinatesOf: (round: number, shard: number, stream: number) => ({ round, shard, stream }),
  };
  const round = {
    round: 7,
    phase: 0,
    shards: [1],
    sizes: [2, 2],
    rounded: { format: 'float32', count: 0 },
    fieldsOf: () => [],
    random,
  };
  const stages = createFakeStages(gradient, loss);
  return {
    drawn,
    ...openOnGpu(context as never, { stages, zeroCopy: undefined } as never, round as never),
  };
}

describe('openOnGpu', () => {
  test("draws each layer's noise from the random stream that a CPU uses", () => {
    assert.deepEqual(openRound([], 1).drawn, [
      { round: 7, shard: 1, stream: streams.layers },
      { round: 7, shard: 1, stream: streams.layers + 1 },
    ]);
  });

  test('downloads the gradient and the loss', async (t) => {
    const round = openRound([1, 2, 3, 4], 0.5);
    t.after(round.close);
    assert.deepEqual(round.download([await round.gradient(1)]), {
      flats: [Float32Array.of(1, 2, 3, 4)],
      outcomes: [{ shard: 1, loss: 0.5, metrics: {} }],
    });
  });

  test('leaves a round with a NaN loss to the host', async (t) => {
    const round = openRound([NaN, NaN, NaN, NaN], NaN);
    t.after(round.close);
    assert.equal(round.download([await round.gradient(1)]), undefined);
  });

  test("adds each bucket to the earlier shards' sums before freeing it", (t) => {
    const round = openRound([1, 2, 3, 4], 0.5);
    const sums = [100, 10].map((value) => tf.tensor1d([value, value, value, value]));
    t.after(() => (round.close(), tf.dispose(sums)));
    const siblings = sums.map((sum) => ({ sum }));
    const { computeNext } = round.beginBuckets(1, siblings)!;
    computeNext();
    assert.deepEqual(sums[0]!.arraySync(), [100, 100, 113, 114]);
    computeNext();
    assert.deepEqual(sums[0]!.arraySync(), [111, 112, 113, 114]);
  });
});
