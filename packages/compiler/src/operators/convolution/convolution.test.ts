import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { createGraph } from '../../graph/graph.ts';
import { interpret } from '../../graph/interpret.ts';
import { constant, input, type Node } from '../../graph/node.ts';
import { range, type Shape, sizeOf, sumOf } from '../../graph/shape.ts';
import type { Slide } from '../windows.ts';
import { fastConvolutions } from './choose.ts';
import { convolve, filterGradient, inputGradient } from './direct.ts';
import { convolveByShifting } from './shift-add.ts';
import { convolveByWinograd, filterGradientByWinograd, patchesOf } from './winograd.ts';

/** Slides with the padding that TensorFlow.js calls `same`. */
const same = (sides: Shape, taps: number, stride = 1): Slide[] =>
  sides.map((size) => {
    const positions = Math.ceil(size / stride);
    const before = Math.max(0, (positions - 1) * stride + taps - size) >> 1;
    return { size, positions, taps, stride, dilation: 1, before };
  });

const numbers = (shape: Shape) =>
  Float32Array.from({ length: sizeOf(shape) }, (_, at) => Math.sin(at * at + shape.length));
const tensor = (shape: Shape) => constant(numbers(shape), shape);
const valuesOf = (node: Node) => new Float32Array(interpret(createGraph([node]), [])[0]!.buffer);

/** The image, the filter and the gradient of the result. */
const shapesOf = (batch: number, inputs: number, outputs: number, slides: Slide[]) =>
  [
    [batch, ...slides.map(({ size }) => size), 1, inputs],
    [...slides.map(({ taps }) => taps), 1, inputs, outputs],
    [batch, ...slides.map(({ positions }) => positions), 1, outputs],
  ] as const;

function assertNear(found: Node, wanted: Node) {
  assert.deepEqual(found.shape, wanted.shape);
  const [values, exact] = [valuesOf(found), valuesOf(wanted)];
  const largest = Math.max(...exact.map(Math.abs));
  const error = Math.max(...values.map((value, at) => Math.abs(value - exact[at]!)));
  assert.ok(error <= 1e-5 * largest, `the error is ${error}, among values up to ${largest}`);
}

/** The multiply-adds of all folds. */
const productsOf = (node: Node) =>
  sumOf(
    createGraph([node]).nodes.map((each) =>
      each.kind === 'fold' && each.operands.length === 2 ? sizeOf(each.operands[0]!.shape) : 0,
    ),
  );

const layers = {
  '3 x 3': same([7, 9], 3),
  '4 x 4 with a stride': same([6, 9], 4, 2),
  '5 x 5 with a stride': same([8, 5], 5, 2),
  'one side': same([11], 5),
  'three sides': same([3, 4, 5], 2),
  'no padding': same([8, 6], 3).map((each) => ({ ...each, positions: each.size - 2, before: 0 })),
};

describe("Winograd's algorithm", () => {
  for (const [name, slides] of Object.entries(layers))
    it(`gives the direct result and filter gradient, within rounding: ${name}`, () => {
      const [x, filter, dy] = shapesOf(2, 3, 2, slides).map(tensor) as [Node, Node, Node];
      assertNear(convolveByWinograd(x, filter, slides), convolve(x, filter, slides));
      assertNear(filterGradientByWinograd(x, dy, slides), filterGradient(x, dy, slides));
    });

  it('takes the patches with the fewest products', () => {
    const lengths = [2, 6, 8, 32].map((size) => patchesOf(same([size], 3)[0]!).length);
    assert.deepEqual(lengths, [2, 3, 4, 4]);
  });

  it('spreads an infinity over the patches that read it, and no further', () => {
    const slides = same([12], 3);
    const [image, filter] = shapesOf(1, 1, 1, slides);
    const spoiled = (pixel: number) => {
      const x = constant(numbers(image).with(pixel, Infinity), image);
      const y = valuesOf(convolveByWinograd(x, tensor(filter), slides));
      return range(12).filter((at) => !Number.isFinite(y[at]));
    };
    assert.deepEqual(spoiled(5), [4, 5, 6, 7]);
    assert.deepEqual(spoiled(4), range(8));
  });
});

describe('shift and add', () => {
  for (const [name, slides] of Object.entries(layers))
    if (slides[0]!.stride === 1)
      it(`gives the direct result, within rounding: ${name}`, () => {
        const [x, filter] = shapesOf(2, 5, 2, slides).map(tensor) as [Node, Node];
        assertNear(convolveByShifting(x, filter, slides), convolve(x, filter, slides));
      });
});

describe('fastConvolutions', () => {
  /** The share of a direct convolution's multiply-adds that is left, for the result and each gradient. */
  function sharesOf(...layer: Parameters<typeof shapesOf>) {
    const [x, filter, dy] = shapesOf(...layer).map((shape, at) => input(at, shape)) as [
      Node,
      Node,
      Node,
    ];
    const [slides, all] = [layer[3], productsOf(convolve(x, filter, layer[3]))];
    return [
      fastConvolutions.convolve(x, filter, slides),
      fastConvolutions.filterGradient(x, dy, slides),
      fastConvolutions.inputGradient(dy, filter, slides),
    ].map((each) => Number((productsOf(each) / all).toFixed(1)));
  }

  it("take Winograd's algorithm from 32 channels on", () => {
    assert.deepEqual(sharesOf(8, 32, 32, same([32, 32], 3)), [0.4, 0.4, 0.4]);
    assert.deepEqual(sharesOf(8, 16, 32, same([32, 32], 3)), [1, 1, 1]);
  });

  it('stay direct where transforming the filter would cost more than it saves', () => {
    assert.deepEqual(sharesOf(1, 512, 512, same([4, 4], 3))[0], 1);
    assert.deepEqual(sharesOf(64, 512, 512, same([4, 4], 3))[0], 0.3);
  });

  it('leave out the padding of a small image, unless the pieces would be tiny', () => {
    assert.deepEqual(sharesOf(32, 16, 32, same([7, 7], 3)), [0.8, 0.8, 0.8]);
    assert.deepEqual(sharesOf(1, 16, 32, same([7, 7], 3)), [1, 1, 1]);
  });

  it('keep every bit when they leave out the padding', () => {
    const slides = same([2], 3);
    const [x, filter, dy] = shapesOf(232, 24, 24, slides).map(tensor) as [Node, Node, Node];
    for (const [found, wanted] of [
      [fastConvolutions.convolve(x, filter, slides), convolve(x, filter, slides)],
      [fastConvolutions.filterGradient(x, dy, slides), filterGradient(x, dy, slides)],
      [fastConvolutions.inputGradient(dy, filter, slides), inputGradient(dy, filter, slides)],
    ] as const) {
      assert.ok(productsOf(found) < productsOf(wanted));
      assert.deepEqual(valuesOf(found), valuesOf(wanted));
    }
  });

  for (const [name, slides] of Object.entries(layers))
    it(`give the gradient of an image with one channel, within rounding: ${name}`, () => {
      const [, filter, dy] = shapesOf(2, 1, 16, slides).map(tensor) as [Node, Node, Node];
      assertNear(
        fastConvolutions.inputGradient(dy, filter, slides),
        inputGradient(dy, filter, slides),
      );
    });
});
