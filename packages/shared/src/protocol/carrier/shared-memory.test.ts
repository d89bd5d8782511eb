import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { atOnce } from '../../numbers/chunked.ts';
import { squaredNorm } from '../../numbers/kernels/sums.ts';
import { sumInto } from '../../numbers/tensor/sum.ts';
import { createOptimizer } from '../../optimizer/update-rules.ts';
import { createRegion } from './shared-memory.ts';

const numbers = (length: number, seed: number) =>
  Float32Array.from({ length }, (_, index) => Math.sin(seed + index * index));

function shared(t: TestContext, values: Float32Array): Float32Array {
  const region = createRegion()!;
  t.after(() => region.close());
  const { flat } = atOnce(region.reserve('flat', values.length))!;
  flat.set(values);
  return flat;
}

describe(
  'kernels on shared memory',
  { skip: process.platform !== 'linux' && 'needs Linux' },
  () => {
    for (const length of [1, 8191, 8192, 20_003])
      test(`are bit-identical to kernels on ordinary memory, for ${length} elements`, (t) => {
        const train = (place: (values: Float32Array) => Float32Array) => {
          const [weights, gradient, ...others] = [0, 1, 2, 3].map((seed) =>
            place(numbers(length, seed)),
          ) as [Float32Array, Float32Array, ...Float32Array[]];
          sumInto(gradient, [gradient, ...others]);
          // As for the second network of a phase, whose gradient begins anywhere.
          const norms = [squaredNorm(gradient.subarray(1)), squaredNorm(gradient)];
          const spec = { kind: 'adam', learningRate: 0.1, clipValue: 0.5 } as const;
          for (const each of [spec, { kind: 'adam', learningRate: 0.1 } as const])
            atOnce(createOptimizer(each, weights)).begin(weights, gradient).part(0, length);
          return { norms, flats: [weights, gradient, ...others].map((flat) => flat.slice()) };
        };
        assert.deepEqual(
          train((values) => shared(t, values)),
          train((values) => values),
        );
      });
  },
);
