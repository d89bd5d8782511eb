import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { createGraph } from '../graph/graph.ts';
import { constant, input, type Node } from '../graph/node.ts';
import { range, type Shape, sizeOf, sumOf } from '../graph/shape.ts';
import { directConvolutions } from './convolution/direct.ts';
import { matMul } from './mat-mul.ts';
import { reduce, reducers } from './reductions.ts';
import { numbers, valuesOf } from './testing.ts';

const tensor = (shape: Shape): Node => constant(numbers(shape), shape);

/** The length of each fold's chains. */
const chainsOf = (node: Node): number[] =>
  createGraph([node])
    .nodes.filter(({ kind }) => kind === 'fold')
    .map(({ shape, operands }) => sizeOf(operands[0]!.shape) / sizeOf(shape));

describe('long sums', () => {
  for (const depth of [2048, 2053, 3000])
    it(`a product over ${depth} rows has every term once, in short chains`, () => {
      const [a, b] = [numbers([depth, 2]), numbers([depth, 3])];
      const product = matMul(tensor([depth, 2]), tensor([depth, 3]), true);
      const wanted = range(6).map((at) =>
        sumOf(range(depth).map((row) => a[2 * row + Math.floor(at / 3)]! * b[3 * row + (at % 3)]!)),
      );
      assert.deepEqual([...valuesOf(product)], wanted);
      assert.ok(Math.max(...chainsOf(product)) < 1024);
    });

  it("a filter's gradient is cut within an image if there are few", () => {
    const slides = [47, 53].map((size) => ({
      size,
      positions: size,
      taps: 1,
      stride: 1,
      dilation: 1,
      before: 0,
    }));
    const shape = [2, 47, 53, 1, 1];
    const gradient = directConvolutions().filterGradient(tensor(shape), tensor(shape), slides);
    assert.deepEqual(
      [...valuesOf(gradient)],
      [sumOf([...numbers(shape)].map((each) => each ** 2))],
    );
    assert.ok(Math.max(...chainsOf(gradient)) < 1024);
  });

  for (const shape of [
    [2, 9001, 1],
    [1, 1031, 300],
    [3, 4096, 5],
  ] as const)
    it(`a sum of [${shape.join(', ')}] has every row once, in short chains`, () => {
      const [outer, rows, width] = shape;
      const [given, sum] = [numbers(shape), reduce(reducers.sum, tensor(shape), [1])];
      const wanted = range(outer * width).map((at) =>
        sumOf(
          range(rows).map(
            (row) => given[(Math.floor(at / width) * rows + row) * width + (at % width)]!,
          ),
        ),
      );
      assert.deepEqual([...valuesOf(sum)], wanted);
      assert.ok(Math.max(...chainsOf(sum)) <= 256);
    });

  it('a row of a product has the same chains among any number of rows', () => {
    for (const columns of [1, 16, 17]) {
      const chains = [1, 100_000].map((rows) =>
        chainsOf(matMul(input(0, [rows, 6272]), input(1, [6272, columns]))),
      );
      assert.deepEqual(chains[0], chains[1]);
    }
  });
});
