import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { atOnce, partLength } from '../../numbers/chunked.ts';
import { squaredNorm, squaredNormInBlocks } from '../../numbers/kernels/sums.ts';
import { createWorkspace } from '../../numbers/kernels/workspace.ts';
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
    test('map short arrays into wasm memory until all windows are taken', (t) => {
      const { view, buffer } = createWorkspace('test', 0, true);
      const long = shared(t, new Float32Array(partLength + 1));
      assert.equal(view(long), long);
      const flats = Array.from({ length: 20 }, (_, index) =>
        shared(t, new Float32Array(index === 0 ? partLength : 5)),
      );
      for (const [index, flat] of flats.entries()) view(flat).fill(index + 1);
      assert.equal(flats.filter((flat) => view(flat).buffer === buffer).length, 17);
      for (const [index, flat] of flats.entries())
        assert.ok(flat.every((value) => value === index + 1));
    });

    test('unmap memory that is no longer used', async () => {
      setFlagsFromString('--expose-gc');
      const collectGarbage = runInNewContext('gc');
      const { view } = createWorkspace('test', 0, true);
      const look = () => {
        const region = createRegion()!;
        const seen = view(atOnce(region.reserve('flat', 5))!.flat.fill(7));
        region.close();
        return seen;
      };
      const seen = look();
      assert.equal(seen[0], 7);
      for (let turn = 0; turn < 100 && seen[0] === 7; turn += 1) {
        await sleep(5);
        collectGarbage();
      }
      assert.equal(seen[0], 0);
      assert.equal(look().byteOffset, seen.byteOffset);
    });

    for (const length of [1, 8191, 8192, 20_003])
      test(`are bit-identical to kernels on ordinary memory, for ${length} elements`, (t) => {
        const train = (place: (values: Float32Array) => Float32Array) => {
          const [weights, gradient, ...others] = [0, 1, 2, 3].map((seed) =>
            place(numbers(length, seed)),
          ) as [Float32Array, Float32Array, ...Float32Array[]];
          sumInto(gradient, [gradient, ...others]);
          // As for the second network of a phase, whose gradient begins anywhere.
          const norms = [squaredNorm(gradient.subarray(1)), atOnce(squaredNormInBlocks(gradient))];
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
