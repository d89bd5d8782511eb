/** What TensorFlow computes on a CPU, against plainer ways to the same numbers. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { elementCount, initialFlat, inputRows } from '@lockstep/shared';
import { type Backend, backendFor } from '@lockstep/tensorflow';
import fc from 'fast-check';
import { bindingOf } from '../../packages/tensorflow/src/native/binding/binding.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { scaleRuns } from '../support/form.ts';
import { busyWeights, relativeDistance } from '../support/numerics.ts';
import { loadNative, requireBuild } from '../support/tensorflow.ts';
import { type RandomModel, randomModels, recipeOf } from './random-models.ts';

const upTo = (max: number, min = 1): fc.Arbitrary<number> => fc.noBias(fc.integer({ min, max }));
const pairOf = <T>(each: fc.Arbitrary<T>): fc.Arbitrary<[T, T]> => fc.tuple(each, each);
type Shape = [number, number, number, number];

describe('transposed convolutions', () => {
  const cases = fc.record({
    count: upTo(3),
    strides: pairOf(fc.constantFrom(2, 2, 2, 3, 3, 1)),
    /** How much longer the filter is than a stride, and the image than the filter. */
    overlaps: pairOf(fc.constantFrom(0, 1, 2, 2, 3, -1)),
    margins: pairOf(upTo(8, 0)),
    channels: fc.constantFrom<number>(1, 1, 1, 2, 3, 7, 16),
    dyChannels: fc.constantFrom(1, 5, 16),
    padding: fc.constantFrom('same' as const, 'valid' as const),
  });

  test("as forward ones, they give the results of TensorFlow's own op", async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    const ops = t.mock.method(bindingOf(tf)!, 'executeOp');
    const lastOp = (): string => ops.mock.calls.at(-1)!.arguments[0];
    const draw = (shape: Shape, stream: number) =>
      tf.tensor4d(inputRows({ shape, distribution: 'normal' }, 1, stream, 0, 0, 1), shape);
    let replaced = 0;
    const property = fc.property(cases, (drawn) =>
      tf.tidy(() => {
        const { count, strides, overlaps, margins, channels, dyChannels, padding } = drawn;
        const taps = strides.map((stride, axis) => Math.max(1, stride + overlaps[axis]!));
        const sides = taps.map((length, axis) => length + margins[axis]!);
        // With so many channels, the op is TensorFlow's own.
        const wide = [count, ...sides, 32] as Shape;
        const filter = draw([...taps, 32, dyChannels] as Shape, 0);
        const dy = draw(tf.conv2d(draw(wide, 1), filter, strides, padding).shape, 2);
        const all = tf.conv2dTranspose(dy, filter, wide, strides, padding);
        assert.equal(lastOp(), 'Conv2DBackpropInput');
        const few = tf.slice(filter, 0, [-1, -1, channels, -1]);
        const found = tf.conv2dTranspose(
          dy,
          few,
          wide.with(3, channels) as Shape,
          strides,
          padding,
        );
        replaced += Number(lastOp() !== 'Conv2DBackpropInput');
        const wanted = tf.slice(all, 0, [-1, -1, -1, channels]);
        assert.deepEqual(found.shape, wanted.shape);
        assert.ok(
          relativeDistance(found.dataSync<'float32'>(), wanted.dataSync<'float32'>()) < 1e-5,
        );
      }),
    );
    fc.assert(property, { numRuns: scaleRuns(100) });
    assert.ok(replaced > 0);
  });
});

/** The gradient of each parameter, for two sets of weights in turn. */
async function gradientsOf(
  model: RandomModel,
  backend: Backend,
  way: Parameters<typeof backendFor>[0],
): Promise<Float32Array[]> {
  const run = {
    seed: 3,
    batchSize: model.batchSize,
    shardCount: 1,
    ...way,
  };
  const worker = await createCompute({
    backend: backendFor(run, backend),
    recipe: recipeOf(model),
    run,
  });
  const manifest = worker.manifests['net']!;
  const gradients: Float32Array[] = [];
  for (const round of [0, 1]) {
    const state = manifest.state && initialFlat(manifest.state, run.seed, 0);
    worker.setWeights('net', round, busyWeights(manifest, round), state);
    const { flats } = await worker.gradient({
      phase: 0,
      round,
      shards: [0],
      samples: new Uint8Array(),
    });
    for (const { offset, shape } of manifest.parameters)
      gradients.push(flats[0]!.slice(offset, offset + elementCount(shape)));
  }
  worker.dispose();
  return gradients;
}

describe('random models', () => {
  const normOf = (values: Float32Array): number =>
    Math.sqrt(values.reduce((sum, value) => sum + value * value, 0));

  test('have the gradients of eager execution, and the same bits with threads', async (t) => {
    if (!requireBuild(t)) return;
    const backend = await loadTensorflow();
    const property = fc.asyncProperty(randomModels, async (model) => {
      const plain = await gradientsOf(model, backend, { execution: 'eager' });
      const graph = await gradientsOf(model, backend, { execution: 'graph' });
      // A gradient near zero, such as that of a bias before a normalization, is all rounding.
      const leastNorm = 0.01 * Math.max(...plain.map(normOf));
      for (const [index, wanted] of plain.entries()) {
        const distance = normOf(graph[index]!.map((value, at) => value - wanted[at]!));
        assert.ok(
          distance <= 1e-3 * Math.max(leastNorm, normOf(wanted)),
          `parameter ${index} is off by ${distance}`,
        );
      }
      assert.deepEqual(
        await gradientsOf(model, backend, { execution: 'graph', threads: 3 }),
        graph,
      );
    });
    await fc.assert(property, { numRuns: scaleRuns(40) });
  });
});
