/** Gradients that `jit` computes in another way than TensorFlow.js writes them. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor, Tensor4D, Tf } from '@lockstep/shared';
import type { Tensor3D } from '@tensorflow/tfjs';
import { scaleRuns } from '../support/form.ts';
import {
  assertNear,
  compiled,
  createRandom,
  eagerly,
  openJit,
  type Random,
  withGradients,
} from './compiled.ts';

/** A loop that takes many parts of one tensor: slices that may overlap, gathered rows, and the whole. */
function drawLoop(tf: Tf, { between, pick }: Random, shape: readonly number[]) {
  const axes = [between(0, 2), pick([0, 1, 2])];
  const kinds = pick([
    ['slice'],
    ['gather'],
    ['slice', 'slice', 'gather', 'slice', 'whole', 'block'],
  ]);
  const steps = Array.from({ length: between(28, 36) }, (): ((x: Tensor) => Tensor) => {
    const [kind, axis] = [pick(kinds), pick(axes)];
    const start = between(0, shape[axis]! - 1);
    const length = between(1, Math.min(3, shape[axis]! - start));
    const indices = Array.from({ length }, () => between(0, shape[axis]! - 1));
    if (kind === 'gather') return (x) => tf.gather(x, indices, axis);
    if (kind === 'block') return (x) => tf.slice(x, [1, 1, 0], [1, 2, -1]);
    if (kind === 'whole') return (x) => x;
    return (x) => tf.slice(x, [0, 0, 0].with(axis, start), [-1, -1, -1].with(axis, length));
  });
  return (given: Tensor): Tensor => {
    const x = tf.mul(given, 2);
    return tf.stack(steps.map((take) => tf.sum(tf.square(take(x)))));
  };
}

describe('gradients on jit', () => {
  // test/jit/tracing.test.ts checks that they are joined.
  test('many slices and gathers of one tensor give the plain sum', async () => {
    const backend = await openJit();
    const { tf } = backend;
    for (let index = 0; index < scaleRuns(32); index += 1) {
      const random = createRandom(index);
      const x = random.wholeNumbers(tf, [
        random.between(2, 5),
        random.between(3, 12),
        random.between(2, 9),
      ]);
      const compute = withGradients(tf, drawLoop(tf, random, x.shape));
      const [fast, plain] = [compiled(backend, compute, [x]), eagerly(backend, compute, [x])];
      x.dispose();
      assertNear(fast.values, plain, 0, `loop ${index}`);
    }
  });

  test('mirror padding folds each border back, for every small one', async () => {
    const backend = await openJit();
    const { tf } = backend;
    for (const mode of ['reflect', 'symmetric'] as const)
      for (const axis of [0, 1])
        for (let size = 2; size <= 4; size += 1) {
          const skipped = mode === 'reflect' ? 1 : 0;
          const x = createRandom(size).wholeNumbers(tf, [3, 3].with(axis, size));
          for (let before = 0; before <= size - skipped; before += 1)
            for (let after = 0; after <= size - skipped; after += 1) {
              const sources = Array.from(
                { length: before + size + after },
                (_, at) => at - before,
              ).map((at) =>
                at < 0 ? -at - 1 + skipped : at < size ? at : 2 * size - 1 - skipped - at,
              );
              const paddings = [0, 1].map((each): [number, number] =>
                each === axis ? [before, after] : [0, 0],
              );
              assertNear(
                eagerly(
                  backend,
                  withGradients(tf, (each) => tf.mirrorPad(each, paddings, mode)),
                  [x],
                ),
                eagerly(
                  backend,
                  withGradients(tf, (each) => tf.gather(each, sources, axis)),
                  [x],
                ),
                0,
                `${mode} ${JSON.stringify(paddings)} of [${x.shape.join()}]`,
              );
            }
          x.dispose();
        }
  });

  test('resizing a long axis reads a band, and gives the product with the whole matrix', async () => {
    const backend = await openJit();
    const { tf } = backend;
    for (let index = 0; index < scaleRuns(16); index += 1) {
      const { between, pick, wholeNumbers } = createRandom(index);
      const inOrder = (long: number, short: number): [number, number] =>
        index % 2 === 0 ? [long, short] : [short, long];
      const x = wholeNumbers(tf, [1, ...inOrder(between(513, 540), between(1, 4)), 2]);
      const size = inOrder(
        [between(600, 1700), between(40, 500)][(index >> 1) % 2]!,
        between(2, 5),
      );
      const resize = pick([
        tf.image.resizeBilinear,
        tf.image.resizeBilinear,
        tf.image.resizeNearestNeighbor,
      ]);
      const compute = withGradients(tf, (each) => resize(each as Tensor4D, size, false, true));
      // Resizing is linear along each axis, so what it makes of the identity is its matrix.
      const byMatrices = withGradients(tf, (each) =>
        [1, 2].reduce((image, axis) => {
          const identity = tf.expandDims<Tensor3D>(tf.eye(x.shape[axis]!), 1);
          const matrix = tf.squeeze(resize(identity, [size[axis - 1]!, 1], false, true), [1]);
          const order = [0, 1, 2, 3].with(axis, 3).with(3, axis);
          const moved = tf.transpose(image, order);
          const rows = tf.matMul(tf.reshape(moved, [-1, x.shape[axis]!]), matrix, false, true);
          return tf.transpose(tf.reshape(rows, moved.shape.with(3, size[axis - 1]!)), order);
        }, each),
      );
      const { values, plan } = compiled(backend, compute, [x]);
      assertNear(
        values.slice(1),
        eagerly(backend, byMatrices, [x]).slice(1),
        1e-4,
        `[${x.shape.join()}] to ${size.join()}`,
      );
      assert.doesNotMatch(plan, new RegExp(`dot\\(${size[index % 2]}\\)`));
      x.dispose();
    }
  });

  test('large uniform constants take no memory, and keep their values', async (t) => {
    const backend = await openJit();
    const { tf } = backend;
    const [shape, { fill }] = [[8, 24, 32], tf];
    const constants: Readonly<Record<string, (x: Tensor) => Tensor>> = {
      'ones and zeros': (x) => tf.add(tf.mul(x, tf.ones(shape)), tf.zeros(shape)),
      'like its input': (x) => tf.sub(tf.add(x, tf.onesLike(x)), tf.mul(x, tf.zerosLike(x))),
      scaled: (x) => tf.mul(x, tf.div(tf.mul(3, fill(shape, 4)), 8)),
      'a divisor': (x) => tf.mul(x, tf.div(6, fill(shape, 4))),
      broadcast: (x) => tf.mul(x, tf.mul(fill([8, 1, 1], 2), fill([1, ...shape], 3))),
      tiled: (x) => tf.mul(x, tf.tile(tf.tensor([5], [1, 1, 1]), shape)),
      'a sum along an axis': (x) => tf.square(tf.sum(x, 1)),
      'a mean along two axes': (x) => tf.square(tf.mean(x, [0, -1], true)),
    };
    const x = createRandom(0).wholeNumbers(tf, shape);
    const filling = t.mock.method(tf.getKernel('Fill', 'wasm'), 'kernelFunc');
    for (const [name, use] of Object.entries(constants)) {
      const compute = withGradients(tf, use);
      const wanted = eagerly(backend, compute, [x]);
      filling.mock.resetCalls();
      assertNear(compiled(backend, compute, [x]).values, wanted, 1e-6, name);
      assert.ok(
        filling.mock.callCount() <= (name === 'broadcast' ? 4 : 0),
        `${name} was written down`,
      );
    }
    // One other element at its end makes a constant an ordinary one.
    const nearly = (each: Tensor): Tensor[] => [
      tf.mul(each, tf.tensor(new Float32Array(x.size).fill(2).with(x.size - 1, 7), shape)),
      tf.sum(each),
    ];
    const ones = tf.ones(shape);
    assertNear(
      compiled(backend, nearly, [ones]).values,
      eagerly(backend, nearly, [ones]),
      0,
      'nearly uniform',
    );
    tf.dispose([x, ones]);
  });

  test('a gradient penalty leaves out the zeros below activations, and nothing else', async () => {
    const backend = await openJit();
    const { tf } = backend;
    const activations: Readonly<Record<string, (x: Tensor) => Tensor>> = {
      relu: (x) => tf.relu(x),
      'leaky relu': (x) => tf.leakyRelu(x, 0.25),
      'leaky relu with a negative slope': (x) =>
        tf.add(tf.leakyRelu(x, -0.5), tf.mul(x, tf.step(x))),
      'relu beside a square': (x) => tf.add(tf.relu(x), tf.square(x)),
      'a square beside relu': (x) => tf.sub(tf.square(x), tf.relu(x)),
    };
    const { wholeNumbers } = createRandom(0);
    const inputs = [[3, 5], [5, 4], [4], [4, 2]].map((shape) => wholeNumbers(tf, shape));
    for (const [name, activate] of Object.entries(activations)) {
      const compute = withGradients(tf, (x, first, bias, second) => {
        const score = (each: Tensor): Tensor =>
          tf.sum(tf.matMul(activate(tf.add(tf.matMul(each, first), tf.add(bias, 0.5))), second));
        return tf.add(tf.square(tf.grad(score)(x)), score(x));
      });
      assertNear(
        compiled(backend, compute, inputs).values,
        eagerly(backend, compute, inputs),
        1e-6,
        name,
      );
    }
    tf.dispose(inputs);
  });
});
