import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { createGraph } from '../../graph/graph.ts';
import { constant, input, type Node } from '../../graph/node.ts';
import { range, type Shape, sizeOf, sumOf } from '../../graph/shape.ts';
import { enumerateSlides, forEachTap, numbers, valuesOf } from '../testing.ts';
import type { Slide } from '../windows.ts';
import { type Algorithm, chooseConvolutions } from './choose.ts';
import { type Convolutions, directConvolutions } from './direct.ts';
import { skipPadding } from './skip-padding.ts';
import { convolveByWinograd, patchesOf } from './winograd.ts';

const plain = directConvolutions((product) => product);
const fastConvolutions = chooseConvolutions();

/** Slides with the padding that TensorFlow.js calls `same`. */
const same = (sides: Shape, taps: number, stride = 1): Slide[] =>
  sides.map((size) => {
    const positions = Math.ceil(size / stride);
    const before = Math.max(0, (positions - 1) * stride + taps - size) >> 1;
    return { size, positions, taps, stride, dilation: 1, before };
  });

/** The image, the filter and the gradient of the result. */
const shapesOf = (batch: number, inputs: number, outputs: number, slides: Slide[]) =>
  [
    [batch, ...slides.map(({ size }) => size), 1, inputs],
    [...slides.map(({ taps }) => taps), 1, inputs, outputs],
    [batch, ...slides.map(({ positions }) => positions), 1, outputs],
  ] as const;

/** The multiply-adds of all folds. */
const productsOf = (node: Node) =>
  sumOf(
    createGraph([node]).nodes.map((each) =>
      each.kind === 'fold' && each.operands.length === 2 ? sizeOf(each.operands[0]!.shape) : 0,
    ),
  );

const tensor = (shape: Shape) => constant(numbers(shape), shape);

/** The result and the gradients of the filter and of the image, by their definition. */
function byDefinition(slides: Slide[], [image, filter, result]: ReturnType<typeof shapesOf>) {
  const [x, weights, dy] = [numbers(image), numbers(filter), numbers(result)];
  const found = [result, filter, image].map((shape) => new Float32Array(sizeOf(shape)));
  const [y, ofFilter, ofImage] = found as [Float32Array, Float32Array, Float32Array];
  const [inputs, outputs] = filter.slice(-2) as [number, number];
  forEachTap(image[0], slides, (position, tap, pixel) => {
    for (const from of range(inputs))
      for (const to of range(outputs)) {
        const [inX, inY] = [pixel * inputs + from, position * outputs + to];
        const inFilter = (tap * inputs + from) * outputs + to;
        y[inY]! += x[inX]! * weights[inFilter]!;
        ofFilter[inFilter]! += x[inX]! * dy[inY]!;
        ofImage[inX]! += weights[inFilter]! * dy[inY]!;
      }
  });
  return found;
}

describe('every small window, stride, dilation and padding', () => {
  const operations = ['convolve', 'filterGradient', 'inputGradient'] as const;
  /** Takes an algorithm wherever it is right, however much it costs. */
  const forcing = (algorithm: Algorithm): Convolutions =>
    chooseConvolutions(() => algorithm, plain);
  const isDense = (slides: Slide[]) => slides.every(({ dilation }) => dilation === 1);
  const ways: [string, Convolutions, (slides: Slide[], operation: string) => boolean][] = [
    ['a direct convolution', plain, () => true],
    ['a direct convolution that joins its phases', directConvolutions(), () => true],
    [
      'a convolution that skips the padding',
      directConvolutions((product, image, borders, finish) =>
        skipPadding(product, image, borders, finish, () => true),
      ),
      () => true,
    ],
    ["Winograd's algorithm", forcing('winograd'), isDense],
    [
      'shift and add',
      forcing('shift-add'),
      // The gradient of the image is a convolution of stride 1, whatever the stride was.
      (slides, operation) =>
        isDense(slides) &&
        (operation === 'convolve'
          ? slides.every(({ stride }) => stride === 1)
          : operation === 'inputGradient'),
    ],
  ];
  const cases = enumerateSlides().map((slides) => {
    const shapes = shapesOf(slides.length === 1 ? 2 : 1, 2, slides.length === 1 ? 3 : 1, slides);
    return { slides, tensors: shapes.map(tensor), wanted: byDefinition(slides, shapes) };
  });

  for (const [name, way, applies] of ways)
    it(`${name} gives the result and both gradients of the definition`, () => {
      const taken = new Set<string>();
      for (const { slides, tensors, wanted } of cases)
        for (const [index, operation] of operations.entries()) {
          if (!applies(slides, operation)) continue;
          const [x, filter, dy] = tensors as [Node, Node, Node];
          const [first, second] = (
            [
              [x, filter],
              [x, dy],
              [dy, filter],
            ] as const
          )[index]!;
          const node = way[operation](first, second, slides);
          const where = `${operation} of ${JSON.stringify(slides)}`;
          assert.deepEqual(node.shape, tensors[2 - index]!.shape, where);
          const values = valuesOf(node);
          // The inputs are small whole numbers, so only Winograd's transforms round.
          assert.ok(
            wanted[index]!.every((each, at) => Math.abs(each - values[at]!) < 0.01),
            where,
          );
          if (
            !taken.has(operation) &&
            productsOf(node) !== productsOf(plain[operation](first, second, slides))
          )
            taken.add(operation);
        }
      const others = name.startsWith('a direct')
        ? []
        : operations.filter((each) => applies(same([1], 1), each));
      assert.deepEqual([...taken].toSorted(), others, 'these left the direct way at least once');
    });
});

describe("Winograd's algorithm", () => {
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

describe('fastConvolutions', () => {
  /** The share of a direct convolution's multiply-adds that is left, for the result and each gradient. */
  function sharesOf(...layer: Parameters<typeof shapesOf>) {
    const [x, filter, dy] = shapesOf(...layer).map((shape, at) => input(at, shape)) as [
      Node,
      Node,
      Node,
    ];
    const [slides, all] = [layer[3], productsOf(plain.convolve(x, filter, layer[3]))];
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

  it('stay direct if any side is dilated', () => {
    for (const [inputs, outputs] of [
      [32, 32],
      [24, 3],
      [3, 24],
    ] as const) {
      const chooseFor = (slides: Slide[]): Algorithm[] => {
        const chosen: Algorithm[] = [];
        const noting = chooseConvolutions((cheapest) => (chosen.push(cheapest), 'direct'));
        const [x, filter, dy] = shapesOf(8, inputs, outputs, slides).map((shape, at) =>
          input(at, shape),
        ) as [Node, Node, Node];
        noting.convolve(x, filter, slides);
        noting.filterGradient(x, dy, slides);
        noting.inputGradient(dy, filter, slides);
        return chosen.filter((each) => each !== 'direct');
      };
      const slides = same([32, 32], 3);
      assert.notDeepEqual(chooseFor(slides), []);
      for (const side of [0, 1])
        assert.deepEqual(
          chooseFor(slides.with(side, { ...slides[side]!, dilation: 2, before: 2 })),
          [],
        );
    }
  });

  it('leave out the padding of a small image, unless the pieces would be tiny', () => {
    assert.deepEqual(sharesOf(32, 16, 32, same([7, 7], 3)), [0.8, 0.8, 0.8]);
    assert.deepEqual(sharesOf(1, 16, 32, same([7, 7], 3)), [1, 1, 1]);
  });

  // Each algorithm rounds in its own way, so a run's bits depend on the choice.
  it('keep their choice for every size', () => {
    const counts = { direct: 0, 'shift-add': 0, winograd: 0 };
    let checksum = 0;
    const noting = chooseConvolutions(
      (cheapest) => {
        counts[cheapest] += 1;
        checksum = (31 * checksum + cheapest.length) % 1_000_003;
        return 'direct';
      },
      { convolve: (x) => x, filterGradient: (x) => x, inputGradient: (x) => x },
    );
    const channels = [1, 3, 7, 8, 31, 32, 64, 512];
    const windows = [1, 2, 3, 5, 7].flatMap((taps) =>
      [1, 2].map((stride) => [taps, stride] as const),
    );
    for (const batch of [1, 4, 32])
      for (const side of [2, 7, 28])
        for (const [taps, stride] of windows)
          for (const [inputs, outputs] of channels.flatMap((from) =>
            channels.map((to) => [from, to] as const),
          )) {
            const slides = same([side, side + 1], taps, stride);
            const [x, filter, dy] = shapesOf(batch, inputs, outputs, slides).map((shape) =>
              input(0, shape),
            ) as [Node, Node, Node];
            noting.convolve(x, filter, slides);
            noting.inputGradient(dy, filter, slides);
          }
    assert.deepEqual(
      { ...counts, checksum },
      { direct: 10_405, 'shift-add': 828, winograd: 287, checksum: 187_510 },
    );
  });

  it('stay direct for the gradient of an image whose padding is as long as the window', () => {
    const [rows, columns] = same([16, 16], 3) as [Slide, Slide];
    const shareWith = (before: number) => sharesOf(8, 32, 32, [{ ...rows, before }, columns])[2]!;
    assert.ok(shareWith(2) < 0.5 && shareWith(3) > 0.7);
  });
});
