/** Tracing on `jit` computes and allocates nothing that is as large as an activation. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Recipe, Tensor } from '@lockstep/shared';
import { loadBackend, useRepairs } from '@lockstep/tensorflow';
import { recipeOf } from '../../bench/tutorial-models.ts';
import { loadJit } from '../../packages/tensorflow/src/jit/backend.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';

const { backend } = await loadBackend('jit', undefined);
const { tf } = backend;
useRepairs(tf);

/** The memory of `wasm`, which never shrinks. */
const heapBytes = (): number =>
  (Reflect.get(tf.backend(), 'wasm') as { HEAPU8: Uint8Array }).HEAPU8.length;
/** The elements of an activation for which that memory would have to grow. */
const large = 2 ** 23;

type Compute = (x: Tensor) => Tensor;

function compiled(compute: Compute, x: Tensor): Float32Array {
  const { run, close } = backend.graphs!.replay!(({ inputs }) => [compute(inputs['x']!)]);
  try {
    return tf.tidy(() => run({ weights: {}, inputs: { x } })[0]!.dataSync<'float32'>());
  } finally {
    close();
  }
}

const spread = (x: Tensor, size: number): Tensor => tf.tile(tf.reshape(x, [1, 2]), [size / 2, 1]);

describe('tracing on jit', () => {
  const losses: Record<string, (y: Tensor) => Tensor> = {
    'a mean': (y) => tf.mean(tf.square(y)),
    'a sum along an axis': (y) => tf.mean(tf.square(tf.sum(y, 0))),
    'a variance': (y) => tf.sum(tf.moments(tf.square(y)).variance),
    'tf.ones and tf.zeros': (y) =>
      tf.mean(tf.square(tf.add(tf.mul(y, tf.ones(y.shape)), tf.zeros(y.shape)))),
    'tf.fill and tf.onesLike': (y) =>
      tf.mean(tf.square(tf.div(tf.add(y, tf.onesLike(y)), tf.fill(y.shape, 4)))),
    'tf.where with a number': (y) => tf.mean(tf.square(tf.where(tf.greater(y, 0), y, 0))),
    'a constant power': (y) => tf.mean(tf.pow(y, 3)),
  };
  for (const [name, loss] of Object.entries(losses))
    test(`the gradient of ${name} is right, and takes no memory of wasm`, () => {
      const x = tf.tensor([0.5, -2]);
      const gradientAt = (size: number): Compute =>
        tf.grad((each: Tensor) => loss(spread(each, size)));
      const wanted = tf.tidy(() => gradientAt(8192)(x).dataSync());
      for (const [index, found] of compiled(gradientAt(8192), x).entries())
        assert.ok(
          Math.abs(found - wanted[index]!) <= 1e-3 * Math.abs(found),
          `${found} is not ${wanted[index]}`,
        );
      const before = heapBytes();
      compiled(gradientAt(large), x);
      assert.equal(heapBytes(), before);
    });

  const steps = (count: number, each: (step: number) => Tensor): Tensor =>
    tf.addN(
      Array.from({ length: count }, (_, step) => tf.mul(tf.sum(tf.square(each(step))), step + 1)),
    );
  const loops: Record<string, Compute> = {
    'one for each time step': (x) => steps(40, (step) => tf.slice(x, [0, step], [-1, 1])),
    'a column that is gathered in each step': (x) =>
      steps(40, (step) => tf.gather(x, [(7 * step) % 30], 1)),
    'gathered rows and columns, and slices': (x) =>
      steps(60, (step) =>
        step % 3 === 2 ? tf.slice(x, [0, step % 40], [-1, 1]) : tf.gather(x, [1, 0, 1], step % 3),
      ),
    'frames that overlap, with a gap': (x) =>
      steps(17, (step) => tf.slice(x, [0, 2 * step + 1], [-1, 5])),
    'rows and columns, between uses of the whole': (x) =>
      steps(40, (step) =>
        step % 9 === 0
          ? x
          : tf
              .slice(x, [step % 2, 0], [1, -1])
              .sum()
              .add(tf.slice(x, [0, step], [-1, 1])),
      ),
  };
  for (const [name, loss] of Object.entries(loops))
    test(`the gradient of many slices is right: ${name}`, () => {
      const gradient = tf.grad((x: Tensor) => loss(tf.mul(x, 2)));
      const x = tf.reshape(tf.range(-40, 40), [2, 40]);
      assert.deepEqual([...compiled(gradient, x)], [...tf.tidy(() => gradient(x)).dataSync()]);
    });

  for (const [name, take] of Object.entries({
    sliced: (x: Tensor, step: number) => tf.slice(x, [0, step], [-1, 1]),
    gathered: (x: Tensor, step: number) => tf.gather(x, [step], 1),
  }))
    test(`a weight that is ${name} in each step has a gradient of linear cost`, async () => {
      let bytes = 0;
      const { graphs } = await loadJit(undefined, ({ summary }) => void (bytes += summary!.bytes));
      const gradient = tf.grad((x: Tensor) => steps(100, (step) => take(x, step)));
      const { run, close } = graphs!.replay!(({ inputs }) => [gradient(inputs['x']!)]);
      tf.tidy(() => void run({ weights: {}, inputs: { x: tf.ones([64, 100]) } }));
      close();
      assert.ok(bytes < 30 * 4 * 64 * 100, `${bytes} bytes`);
    });

  test('the gradient of many slices takes no copy of the whole for each', () => {
    // Such copies would take 4 GB.
    const loss: Compute = (x) => {
      const whole = tf.tile(tf.reshape(x, [2, 1]), [1, 2 ** 20]);
      return steps(512, (step) => tf.slice(whole, [0, step], [-1, 1]));
    };
    const before = process.resourceUsage().maxRSS;
    assert.deepEqual([...compiled(tf.grad(loss), tf.tensor([1, 0]))], [512 * 513, 0]);
    assert.ok(process.resourceUsage().maxRSS - before < 2 ** 19);
  });

  test('a uniform constant keeps its values if it is read, changed or cached', () => {
    let cached: Tensor | undefined;
    const compute: Compute = (x) => {
      cached ??= tf.keep(tf.mul(tf.ones([8192]), 2));
      const read = tf.ones([8192]).dataSync()[8191]!;
      return tf.sum(
        tf.mul(spread(x, 8192).flatten(), tf.add(cached, tf.add(tf.onesLike(cached), read))),
      );
    };
    assert.deepEqual([...compiled(compute, tf.tensor([1, 2]))], [4096 * 3 * 4]);
    assert.deepEqual(cached!.dataSync(), new Float32Array(8192).fill(2));
  });

  test('the shapes of dropout are found without a forward pass', async () => {
    const widen = { kind: 'upSampling2d', size: [large / 2 ** 11, 2 ** 10] };
    const pool = { kind: 'globalAveragePooling2d' };
    const layers = [widen, pool, { kind: 'dropout', rate: 0.5 }, { kind: 'dense', units: 1 }];
    const recipe: Recipe = {
      ...recipeOf({ batchSize: 2, shape: [1, 1, 1], layers }),
      isFromScript: true,
    };
    const run = { seed: 1, batchSize: 2, shardCount: 1 };
    const before = heapBytes();
    const compute = await createCompute({ backend, recipe, run });
    await compute.fingerprint();
    compute.dispose();
    assert.equal(heapBytes(), before);
  });

  test('a dry run refuses a function that reads values', () =>
    assert.throws(() => backend.jit!.dryRun([tf.scalar(1)], ([x]) => void tf.neg(x!).dataSync()), {
      message: /reads a tensor's value/,
    }));

  test('a function that fails uncompiled says first why it was not compiled', () => {
    const reading: Compute = (x) => tf.add(tf.tensor([0, x.dataSync()[0]!]), tf.ones([3]));
    assert.throws(() => compiled(reading, tf.ones([1])), {
      message: /^A loss reads a tensor's value .* failed too: .*broadcast/,
    });
  });
});
