import assert from 'node:assert/strict';
import { describe, mock, test, type TestContext } from 'node:test';
import { elementCount, type Tensor } from '@lockstep/shared';
import fc from 'fast-check';
import { referenceTf } from '../backend/testing/evaluate.ts';
import { repairGradients } from './gradients.ts';
import { repairTape } from './tape.ts';

const tf = await referenceTf();
const size = fc.integer({ min: 1, max: 3 });

/**
 * Of a sum that weights every element of the result differently, with whole numbers, so that no way
 * rounds.
 */
function gradient(
  areOurs: boolean,
  shape: readonly number[],
  compute: (x: Tensor) => Tensor,
): Float32Array {
  const restore = areOurs ? repairGradients(tf) : undefined;
  const weighted = (x: Tensor): Tensor => {
    const result = compute(x);
    return tf.sum(tf.mul(result, tf.reshape(tf.range(0, result.size), result.shape)));
  };
  try {
    return tf.tidy(() => {
      const found = tf.grad(weighted)(tf.ones([...shape]));
      assert.deepEqual(found.shape, shape);
      return found.dataSync<'float32'>();
    });
  } finally {
    restore?.();
  }
}

function repairFor(t: TestContext): void {
  t.after(repairGradients(tf));
  t.after(repairTape(tf));
}

/** Sums the squares of the gradient of `compute`, as a penalty on a slope does. */
const penaltyOn =
  (compute: (x: Tensor) => Tensor) =>
  (x: Tensor): Tensor =>
    tf.sum(
      tf.square(tf.grad((inner: Tensor) => tf.sum(tf.mul(compute(inner), tf.range(1, 4))))(x)),
    );

describe('gradient overrides', () => {
  test('the tile gradient matches TF.js for any shape and repetitions', () => {
    const axes = fc.array(fc.record({ size, repeated: size }), { minLength: 1, maxLength: 4 });
    fc.assert(
      fc.property(axes, (each) => {
        const shape = each.map((axis) => axis.size);
        const repetitions = each.map(({ repeated }) => repeated);
        const tiled = (x: Tensor): Tensor => tf.tile(x, repetitions);
        assert.deepEqual(gradient(true, shape, tiled), gradient(false, shape, tiled));
      }),
      { numRuns: 60 },
    );
  });

  /** The gradient, and the elements of the largest tensor that it takes. */
  function measure(shape: readonly number[], compute: (x: Tensor) => Tensor) {
    const backend = tf.backend();
    const write = mock.method(backend, 'write');
    const weighted = (x: Tensor): Tensor => {
      const result = compute(x);
      return tf.sum(tf.mul(result, tf.reshape(tf.sin(tf.range(0, result.size)), result.shape)));
    };
    const found = tf.tidy(() => tf.grad(weighted)(tf.ones([...shape]))).dataSync();
    const largest = Math.max(...write.mock.calls.map((call) => elementCount(call.arguments[1])));
    write.mock.restore();
    return { found, largest };
  }

  const resizing =
    (resize: 'resizeBilinear' | 'resizeNearestNeighbor', width: number, aligns: boolean) =>
    (x: Tensor): Tensor =>
      tf.image[resize](x as never, [1, width], aligns, !aligns);
  const mirroring =
    (before: number, after: number, mode: 'reflect' | 'symmetric') =>
    (x: Tensor): Tensor =>
      tf.mirrorPad(
        x,
        [
          [0, 0],
          [0, 0],
          [before, after],
          [0, 0],
        ],
        mode,
      );
  const longOperations = {
    reflecting: mirroring(3, 0, 'reflect'),
    'mirroring with borders that overlap': mirroring(400, 520, 'symmetric'),
    'enlarging bilinearly': resizing('resizeBilinear', 1301, false),
    'enlarging with aligned corners': resizing('resizeBilinear', 1040, true),
    'shrinking bilinearly': resizing('resizeBilinear', 173, false),
    'enlarging to the nearest pixel': resizing('resizeNearestNeighbor', 780, false),
  };
  for (const [name, compute] of Object.entries(longOperations))
    test(`the gradient of ${name} takes no matrix of a long axis, and equals the one that does`, (t) => {
      repairFor(t);
      const shape = [1, 1, 520, 2];
      const { found, largest } = measure(shape, compute);
      // The operation is linear, so what it makes of the identity is its matrix.
      const matrix = tf.squeeze(compute(tf.reshape(tf.eye(520), [1, 1, 520, 520])));
      const byMatrix = (x: Tensor): Tensor => tf.matMul(matrix, tf.reshape(x, [520, 2]));
      const wanted = measure(shape, byMatrix).found;
      assert.ok(largest <= 16 * elementCount(shape), `it makes a tensor of ${largest} elements`);
      assert.ok(found.every((value, index) => Math.abs(value - wanted[index]!) < 1e-3));
    });

  test('unstack has a gradient for a single slice, as for several', () => {
    const restacked = (x: Tensor): Tensor => tf.stack(tf.unstack(x, 1), 1);
    assert.deepEqual([...gradient(true, [2, 1, 2], restacked)], [0, 1, 2, 3]);
    assert.deepEqual([...gradient(true, [1, 2, 2], restacked)], [0, 1, 2, 3]);
  });

  test('the upsampling gradient sums over the copies of each pixel', () => {
    const enlarged = (x: Tensor): Tensor =>
      tf.image.resizeNearestNeighbor(x as ReturnType<typeof tf.tensor4d>, [4, 2]);
    // Rows of 2 pixels with 1 channel; each pixel has 2 copies, one under the other.
    assert.deepEqual([...gradient(true, [1, 2, 2, 1], enlarged)], [0 + 2, 1 + 3, 4 + 6, 5 + 7]);
    const shrunk = (x: Tensor): Tensor =>
      tf.image.resizeNearestNeighbor(x as ReturnType<typeof tf.tensor4d>, [3, 3]);
    assert.deepEqual(gradient(true, [1, 2, 2, 1], shrunk), gradient(false, [1, 2, 2, 1], shrunk));
  });

  for (const name of ['tanh', 'sigmoid', 'exp', 'softmax', 'logSoftmax', 'softplus'] as const)
    test(`a gradient penalty through ${name} matches finite differences`, (t) => {
      repairFor(t);
      const penalty = penaltyOn((x) => tf[name](x));
      const at = [0.3, -0.7, 1.1];
      const gradient = tf.grad(penalty)(tf.tensor1d(at)).dataSync();
      const size = 1e-2;
      for (const [index, slope] of gradient.entries()) {
        const [below, above] = [-size, size].map(
          (step) => penalty(tf.tensor1d(at.with(index, at[index]! + step))).dataSync()[0]!,
        );
        const difference = (above! - below!) / (2 * size);
        assert.ok(
          Math.abs(difference - slope) < 0.01 * Math.max(1, Math.abs(slope)),
          `${index}: ${slope}, not ${difference}`,
        );
      }
    });

  test('rejects a TF.js loss whose second derivative would be wrong', (t) => {
    repairFor(t);
    const loss = (x: Tensor): Tensor =>
      tf.losses.softmaxCrossEntropy(tf.tensor2d([[0, 1]]), tf.reshape(x, [1, 2]));
    assert.equal(
      tf
        .grad(loss)(tf.ones([2]))
        .dataSync()[0],
      0.5,
    );
    assert.throws(
      () => tf.grad((x: Tensor) => tf.sum(tf.square(tf.grad(loss)(x))))(tf.ones([2])),
      /use tf\.logSoftmax/,
    );
  });

  test('dilated convolution gradients match those of a zero-filled filter', (t) => {
    repairFor(t);
    type Images = ReturnType<typeof tf.tensor4d>;
    const counting = (shape: number[]): Tensor =>
      tf.reshape(
        tf.mod(
          tf.range(
            0,
            shape.reduce((a, b) => a * b),
          ),
          7,
        ),
        shape,
      );
    const withHoles = (filter: Tensor, [down, across]: [number, number]): Tensor => {
      const spread = tf.pad(tf.reshape(filter, [2, 1, 3, 1, 4]), [
        [0, 0],
        [0, down - 1],
        [0, 0],
        [0, across - 1],
        [0, 0],
      ]);
      return tf.slice(tf.reshape(spread, [2 * down, 3 * across, 2, 2]), 0, [
        down + 1,
        2 * across + 1,
      ]);
    };
    const gradientsOf = (convolve: (x: Images, filter: Images) => Tensor) =>
      tf.tidy(() => {
        const weighted = (x: Tensor, filter: Tensor): Tensor => {
          const result = convolve(x as Images, filter as Images);
          return tf.sum(tf.mul(result, counting(result.shape)));
        };
        return tf
          .grads(weighted)([counting([2, 7, 8, 2]), counting([2, 3, 2, 2])])
          .map((each) => each.arraySync());
      });
    for (const pad of ['same', 'valid'] as const)
      for (const rates of [
        [1, 2],
        [3, 2],
        [2, 3],
      ] as [number, number][])
        assert.deepEqual(
          gradientsOf((x, filter) => tf.conv2d(x, filter, 1, pad, 'NHWC', rates)),
          gradientsOf((x, filter) => tf.conv2d(x, withHoles(filter, rates) as Images, 1, pad)),
        );
  });
});
