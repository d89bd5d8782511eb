/**
 * Tests a GPU's kernels on edge cases of float32 before it is lent a model, since a replica must
 * update with exactly the coordinator's bits. Each kernel's input is read back from the GPU, and
 * the host computes the expected result from it.
 */
import {
  applySummedGradient,
  atOnce,
  coordinatesOf,
  createOptimizer,
  inputRows,
  type Manifest,
  normBlockLength,
  type OptimizerSpec,
  roundFlat,
  shortFormats,
  streams,
  sumInto,
  type Tensor,
} from '@lockstep/shared';
import type { DeviceFlat, Gpu } from '@lockstep/tensorflow';
import { hardNumbers } from '../checks/check-sums.ts';
import { allocateNetwork, changingFlats, updateOnDevice } from './device-model.ts';

/**
 * The first is what most recipes have. The others use every operation of a sweep, both kinds of
 * clipping, and the moving average.
 */
const checkedOptimizers: readonly OptimizerSpec[] = [
  { kind: 'adam', learningRate: 1e-3 },
  { kind: 'adamw', learningRate: 1e-3, clipNorm: 1, average: { decay: 0.9 } },
  { kind: 'rmsprop', learningRate: 1e-3, clipValue: 1 },
];

/** Longer than one block of a norm, and not a multiple of any kernel's block size. */
const length = normBlockLength + 1003;
const stateLength = 67;
const initializer = { kind: 'constant', value: 0 } as const;
const manifest: Manifest = {
  parameters: [{ name: 'weights', shape: [length], offset: 0, initializer }],
  length,
  state: {
    parameters: [{ name: 'mean', shape: [stateLength], offset: 0, initializer, momentum: 0.99 }],
    length: stateLength,
  },
  topology: {},
};

/**
 * Returns test values: first edge cases, in an order that depends on `variant`, then random numbers
 * of many magnitudes, down to denormals.
 */
function numbersOf(variant: number, count = length): Float32Array {
  const hard = hardNumbers.filter((number) => Math.abs(number) < 1e30);
  const numbers = inputRows(
    { shape: [count], distribution: 'normal' },
    1,
    streams.fingerprint,
    variant,
    0,
    1,
  );
  return numbers.map((number, index) =>
    index < hard.length ** 2
      ? hard[(variant % 2 === 0 ? index : Math.floor(index / hard.length)) % hard.length]!
      : number * 2 ** -([0, 3, 20, 63, 70, 127][Math.floor(index / 37) % 6]! + (index % 5)),
  );
}

/**
 * Returns the first kernel whose result differs from the host's, in words; undefined if none does.
 * Throws the driver's errors.
 */
export function findDisagreement(gpu: Gpu, optimizers = checkedOptimizers): string | undefined {
  const tensors: Tensor[] = [];
  const allocate = (count: number): DeviceFlat => {
    const flat = gpu.allocate(count);
    tensors.push(flat.tensor);
    return flat;
  };
  const read = (flat: DeviceFlat): Float32Array => {
    const values = new Float32Array(flat.length);
    gpu.download(values, flat);
    gpu.wait();
    return values;
  };
  const upload = (values: Float32Array): DeviceFlat => {
    const flat = allocate(values.length);
    gpu.upload(flat, values);
    gpu.wait();
    return flat;
  };
  try {
    for (const [what, found, expected] of trials(gpu, optimizers, { allocate, read, upload })) {
      const wrong = [...found].findIndex((number, index) => !Object.is(number, expected[index]));
      if (wrong >= 0) return `${what} gives ${found[wrong]} instead of ${expected[wrong]}`;
    }
    return undefined;
  } finally {
    // After a wrong norm, its update is still running, and would write into TensorFlow's next tensors.
    gpu.wait();
    for (const tensor of tensors) tensor.dispose();
  }
}

interface Memory {
  readonly allocate: (length: number) => DeviceFlat;
  readonly read: (flat: DeviceFlat) => Float32Array;
  readonly upload: (values: Float32Array) => DeviceFlat;
}

type Trial = readonly [
  what: string,
  found: Float32Array | readonly number[],
  expected: Float32Array | readonly number[],
];

function* trials(
  gpu: Gpu,
  optimizers: readonly OptimizerSpec[],
  { allocate, read, upload }: Memory,
): Generator<Trial> {
  const left = upload(numbersOf(0));
  const right = upload(numbersOf(1));
  const sum = allocate(length);
  const expected = read(left);
  sumInto(expected, [expected, read(right)]);
  gpu.add(sum, left, right);
  yield ['an addition', read(sum), expected];
  for (const format of shortFormats) {
    const rounded = new Float32Array(length);
    atOnce(roundFlat(expected, { format, count: length }, rounded));
    gpu.round(left, sum, { format, count: length });
    yield [`rounding to ${format}`, read(left), rounded];
  }
  const tensors = [normBlockLength + 3, 1000].map(gpu.allocate);
  const scatter = gpu.scatterTo(tensors.map(({ tensor }) => tensor));
  scatter.fill(sum);
  const scattered = tensors.flatMap((flat) => [...read(flat)]);
  for (const each of [scatter, ...tensors.map(({ tensor }) => tensor)]) each.dispose();
  yield ['a copy into tensors', scattered, expected];
  for (const distribution of ['uniform', 'normal'] as const) {
    const drawn = inputRows(
      { shape: [length / 5], distribution },
      2 ** 40 + 1,
      streams.fingerprint,
      7,
      3,
      5,
    );
    gpu.drawRows(
      sum,
      distribution,
      length / 5,
      coordinatesOf(2 ** 40 + 1, streams.fingerprint, 7, 3),
    );
    yield [`a draw of ${distribution} noise`, read(sum), read(upload(drawn))];
  }
  for (const spec of optimizers) yield* updates(gpu, spec, { allocate, read, upload });
}

function* updates(
  gpu: Gpu,
  spec: OptimizerSpec,
  { allocate, read, upload }: Memory,
): Generator<Trial> {
  const weights = numbersOf(2);
  const optimizer = atOnce(createOptimizer(spec, weights));
  const host = { name: 'tried', manifest, weights, optimizer, state: numbersOf(4, stateLength) };
  const flats = [weights, ...Object.values(optimizer.state().slots), host.state];
  const lent = { name: host.name, optimizer: spec, slots: Object.keys(optimizer.state().slots) };
  const device = allocateNetwork(gpu, lent, manifest, allocate);
  for (const [index, flat] of changingFlats(device).entries()) {
    gpu.upload(flat, flats[index]!);
    flats[index]!.set(read(flat));
  }
  for (const step of [0, 1]) {
    const total = upload(numbersOf(1 + 2 * step, length + stateLength));
    const options = { step, factor: step === 0 ? 1 : 1 / 3 };
    const [expected] = atOnce(applySummedGradient([host], read(total), options))!;
    const [found] = updateOnDevice(gpu, [device], total, options) ?? [];
    yield ['the norm of a gradient', [found?.gradientNorm ?? NaN], [expected!.gradientNorm]];
  }
  for (const [index, flat] of changingFlats(device).entries())
    yield [`an update by ${spec.kind}`, read(flat), flats[index]!];
}
