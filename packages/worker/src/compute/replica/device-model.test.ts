/** The update of a replica on a fake GPU. test/gpu/stand-in has the real kernels, and needs CUDA. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { applySummedGradient, atOnce, createOptimizer, type Manifest } from '@lockstep/shared';
import type { DeviceFlat, Gpu } from '@lockstep/tensorflow';
import { squaredNorm } from '../../../../shared/src/numbers/kernels/sums.ts';
import { prepareUpdate } from '../../../../shared/src/numbers/kernels/updates.ts';
import { allocateNetwork, changingFlats, updateOnDevice } from './device-model.ts';

function createFakeGpu() {
  const memory = new Float32Array(256);
  let end = 0;
  const view = ({ address, length }: DeviceFlat) =>
    memory.subarray(address / 4, address / 4 + length);
  const gpu: Partial<Gpu> = {
    upload: (flat, values) => view(flat).set(values as Float32Array),
    wait() {},
    multiply: (flat, factor) => view(flat).set(view(flat).map((value) => value * factor)),
    squaredNorms: (flats) => flats.map((flat) => squaredNorm(view(flat))),
    update: (settings, flats) =>
      prepareUpdate(settings, flats.map(view) as never)(0, flats[0]!.length),
    moveState: (state, moments, shares) =>
      view(state).set(
        view(state).map((value, at) => value + (view(moments)[at]! - value) * view(shares)[at]!),
      ),
  };
  const allocate = (length: number) => ({ address: 4 * ((end += length) - length), length });
  return { gpu: gpu as Gpu, view, allocate };
}

/** A network on the host. It differs from the other in its sizes, its optimizer and its limit. */
function networkOf(name: string, length: number, momentum: number, spec: object) {
  const weights = new Float32Array(length);
  const state = { length, parameters: [{ offset: 0, shape: [length], momentum }] };
  const manifest = { length, parameters: [], state } as unknown as Manifest;
  const optimizer = atOnce(createOptimizer(spec as never, weights));
  return { name, manifest, weights, optimizer, state: new Float32Array(length) };
}

function openModel() {
  const { gpu, view, allocate } = createFakeGpu();
  const schedule = { kind: 'step', every: 1, factor: 0.5 };
  const onHost = [
    networkOf('encoder', 2, 0.5, { kind: 'sgd', learningRate: 0.5, momentum: 0.5, clipNorm: 4 }),
    networkOf('decoder', 3, 0.75, { kind: 'adam', learningRate: 0.25, clipNorm: 1, schedule }),
  ];
  const onGpu = onHost.map(({ name, manifest, optimizer }) => {
    const lent = { name, optimizer: optimizer.spec, slots: Object.keys(optimizer.state().slots) };
    return allocateNetwork(gpu, lent, manifest, allocate);
  });
  return {
    onHost,
    flatsOnGpu: () => onGpu.map((each) => changingFlats(each).map((flat) => view(flat).slice())),
    update(gradient: Float32Array, options: { step: number; factor?: number }) {
      const total = allocate(gradient.length);
      view(total).set(gradient);
      return updateOnDevice(gpu, onGpu, total, options);
    },
  };
}

/** The gradients of both networks, and then their batch statistics. */
const sum = [1, -2, 8, 3, -5, 2, 4, 6, 10, 12];

describe('an update on a GPU', () => {
  test("gives each network the coordinator's weights, optimizer state and batch statistics", () => {
    const { onHost, flatsOnGpu, update } = openModel();
    for (const [step, factor] of [1, 4, 0.125].entries()) {
      const found = update(Float32Array.from(sum), { step, factor });
      const wanted = atOnce(applySummedGradient(onHost, Float32Array.from(sum), { step, factor }));
      assert.deepEqual(
        found,
        wanted!.map((each) => ({ ...each, weightNorm: undefined })),
      );
      assert.deepEqual(
        flatsOnGpu(),
        onHost.map(({ weights, optimizer, state }) => [
          weights,
          ...Object.values(optimizer.state().slots),
          state,
        ]),
      );
    }
  });

  test('changes no network if any element of the sum is not finite', () => {
    const { flatsOnGpu, update } = openModel();
    const before = flatsOnGpu();
    for (const at of sum.keys())
      assert.equal(update(Float32Array.from(sum.with(at, Number.NaN)), { step: 0 }), undefined);
    assert.deepEqual(flatsOnGpu(), before);
  });
});
