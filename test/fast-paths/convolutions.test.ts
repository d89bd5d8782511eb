/**
 * Convolutions of TensorFlow.js, at sizes at which `jit` chooses Winograd's algorithm, shifts and adds,
 * or skips the padding. The compiler's own tests force each of these on every small window.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { elementCount, type Tensor, type Tensor4D, type Tf } from '@lockstep/shared';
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

type Pair = [number, number];

/** A convolution whose two sides differ in everything, with padding up to beyond the window. */
function drawConvolution(tf: Tf, random: Random, [batch, inputs, outputs]: readonly number[]) {
  const { between, pick, wholeNumbers } = random;
  const pair = (draw: (side: number) => number): Pair => [draw(0), draw(1)];
  const taps = pair(() => between(2, 4));
  const strides = pair(() => pick([1, 1, 1, 2]));
  const pad = pick(['same', 'explicit', 'explicit'] as const);
  // A dilated convolution has no stride, and no gradient with an explicit padding.
  const dilations = pair(() => (strides.includes(2) || pad === 'explicit' ? 1 : pick([1, 2])));
  const sides = pair((side) => between(5, 9) + (dilations[side]! - 1) * (taps[side]! - 1));
  const borders = [0, 1].map((side) => pair(() => between(0, taps[side]! + 1)));
  const padding = pad === 'same' ? pad : ([[0, 0], ...borders, [0, 0]] as [Pair, Pair, Pair, Pair]);
  const tensors = [
    [batch!, ...sides, inputs!],
    [...taps, inputs!, outputs!],
  ].map((shape) => wholeNumbers(tf, shape));
  const convolve = (x: Tensor, filter: Tensor): Tensor =>
    tf.conv2d(x as Tensor4D, filter as Tensor4D, strides, padding, 'NHWC', dilations);
  return {
    tensors,
    convolve,
    tapCount: elementCount(taps),
    isStrided: strides.includes(2),
    what: JSON.stringify({ sides, taps, strides, dilations, padding }),
  };
}

/** For each product of a plan, the number of its results and the length of their chains: `96 of 27`. */
const listChains = (plan: string): string[] =>
  [...plan.matchAll(/\[([\dx]+)\].*dot\(([\dx]+)\)/g)].map(([, ...sizes]) =>
    sizes.map((each) => elementCount(each.split('x').map(Number))).join(' of '),
  );

describe('convolutions on jit', () => {
  for (const [name, sizes, tolerance] of [
    ["Winograd's algorithm", [4, 48, 40], 1e-5],
    ['shift and add', [2, 24, 3], 0],
    ['shift and add, for the gradient of the image,', [2, 2, 24], 0],
    ['skipping the padding', [48, 16, 24], 0],
  ] as const)
    test(`${name} gives the results and gradients of a direct convolution`, async () => {
      const backend = await openJit();
      const count = scaleRuns(20);
      const isOfImage = name.includes('gradient of the image');
      const taken = Array.from({ length: count }, (_, index) => {
        const { tensors, convolve, what, tapCount, isStrided } = drawConvolution(
          backend.tf,
          createRandom(index + 100 * sizes[1]),
          sizes,
        );
        const compute = withGradients(backend.tf, convolve);
        const fast = compiled(backend, compute, tensors);
        const plain = eagerly(backend, compute, tensors);
        backend.tf.dispose(tensors);
        assertNear(fast.values, plain, tolerance, what);
        // The plain way is one nest, with a chain over all taps for each element of its result.
        const [result, channels] = isOfImage ? [1, sizes[2]] : [0, sizes[1]];
        const chains = listChains(fast.plan);
        const isPlain = chains.includes(`${fast.values[result]!.length} of ${tapCount * channels}`);
        // With a stride, the gradient of the image is in pieces either way.
        return !isPlain && !(isOfImage && isStrided);
      });
      assert.ok(taken.includes(true), 'none took the fast path');
    });
});

describe('a negative padding', () => {
  test('crops the input of a convolution, a pooling and tf.pad', async () => {
    const backend = await openJit();
    const { tf } = backend;
    const { wholeNumbers } = createRandom(0);
    const x = wholeNumbers(tf, [2, 6, 5, 2]);
    const filter = wholeNumbers(tf, [2, 2, 2, 3]) as Tensor4D;
    const borders: [Pair, Pair, Pair, Pair] = [
      [0, 0],
      [-1, 1],
      [0, -2],
      [0, 0],
    ];
    const cropped = (each: Tensor) =>
      tf.pad(tf.slice(each, [0, 1, 0], [-1, -1, 3]), [
        [0, 0],
        [0, 1],
        [0, 0],
        [0, 0],
      ]) as Tensor4D;
    const pairs: ((each: Tensor4D) => Tensor)[][] = [
      [(each) => tf.pad(each, borders), cropped],
      [
        (each) => tf.conv2d(each, filter, 1, borders),
        (each) => tf.conv2d(cropped(each), filter, 1, 'valid'),
      ],
      [
        (each) => tf.maxPool(each, 2, 1, -1),
        (each) => tf.maxPool(tf.slice(each, [0, 1, 1], [-1, 4, 3]), 2, 1, 'valid'),
      ],
    ];
    for (const [index, pair] of pairs.entries()) {
      const [own, plain] = pair.map((compute) =>
        withGradients(tf, compute as (each: Tensor) => Tensor),
      );
      const wanted = eagerly(backend, plain!, [x]);
      assertNear(compiled(backend, own!, [x]).values, wanted, 0, `pair ${index} on jit`);
      assertNear(eagerly(backend, own!, [x]), wanted, 0, `pair ${index} on wasm`);
    }
  });
});

describe('a convolution that counts the pixels of a mask', () => {
  type Use = (tf: Tf, count: Tensor) => Tensor;
  /** Whether a convolution with this use is computed as a direct one is. */
  async function isDirect(use: Use, hasConstantFilter = false): Promise<boolean> {
    const backend = await openJit();
    const { tf } = backend;
    const inputs = [tf.ones([4, 12, 12, 32]), tf.ones([3, 3, 32, 32])];
    const compute = (mask: Tensor, frozen: Tensor): Tensor[] => {
      const filter = hasConstantFilter ? tf.ones(frozen.shape) : frozen;
      return [use(tf, tf.conv2d(mask as Tensor4D, filter as Tensor4D, 1, 'same'))];
    };
    const { plan } = compiled(backend, compute, inputs);
    tf.dispose(inputs);
    assert.match(plan, /dot\(/);
    // Winograd's products are along the channels alone.
    return !plan.includes('dot(32)');
  }

  const counting: Readonly<Record<string, Use>> = {
    compared: (tf, count) => tf.equal(tf.add(count, tf.zeros([32])), 288),
    'compared after a sum of squares': (tf, count) => tf.greater(tf.sum(tf.square(count), -1), 0),
    'cast to bool': (tf, count) => tf.cast(tf.max(count, -1), 'bool'),
    rounded: (tf, count) => tf.floor(tf.div(count, 288)),
    'clipped to a mask': (tf, count) => tf.clipByValue(count, 0, 1),
    'limited to 1': (tf, count) => tf.minimum(1, count),
    'a divisor': (tf, count) => tf.div(288, tf.add(count, 1e-8)),
  };
  for (const [name, use] of Object.entries(counting))
    test(`stays exact if its result is ${name}`, async () => assert.ok(await isDirect(use)));

  test('stays exact if its filter is a constant', async () =>
    assert.ok(await isDirect((_, count) => count, true)));

  const ordinary: Readonly<Record<string, Use>> = {
    'a normalization': (tf, y) =>
      tf.mul(y, tf.rsqrt(tf.add(tf.moments(y, [0, 1, 2]).variance, 1e-3))),
    'a division of it': (tf, y) => tf.div(y, 3),
    'a ReLU that ends at 6': (tf, y) => tf.minimum(6, tf.clipByValue(y, 0, 6)),
    'the gradient of a leaky ReLU': (tf, y) => tf.grad((x: Tensor) => tf.leakyRelu(x))(y),
    'an accuracy': (tf, y) => tf.greater(tf.sigmoid(y), 0.5),
  };
  for (const [name, use] of Object.entries(ordinary))
    test(`is not mistaken for one that is followed by ${name}`, async () =>
      assert.ok(!(await isDirect(use))));
});
