import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { concat, gather, input, type Node, reshape } from '../../graph/node.ts';
import { apply } from '../../operators/elementwise.ts';
import { matMul } from '../../operators/mat-mul.ts';
import { reverse, slice } from '../../operators/movement.ts';
import { maxPool } from '../../operators/pooling.ts';
import { softmax } from '../../operators/reductions.ts';
import { countOf, denseLayer, linesAfter, sameSlides } from '../testing.ts';

const [x, y] = [input(0, [8, 32]), input(1, [8, 32])];
const nestsOf = (outputs: Node | Node[]) => countOf(linesAfter('fuse', outputs), /^for /);

describe('fuse', () => {
  it('makes one nest of a product, its bias and its activation', () => {
    assert.deepEqual(linesAfter('fuse', denseLayer(32, 784, 128)), [
      'for i < 32, j < 128:',
      't0 = dot(input0[784i + k], input1[j + 128k]) over k < 784',
      'output0[128i + j] = relu(add(t0, input2[j]))',
    ]);
  });

  it('turns views into strides', () => {
    assert.deepEqual(linesAfter('fuse', apply('exp', reverse(slice(x, [2, 0], [4, 16]), [0]))), [
      'for i < 4, j < 16:',
      'output0[16i + j] = exp(input0[160 - 32i + j])',
    ]);
  });

  it('computes the parts of a concatenation in their places', () => {
    assert.deepEqual(linesAfter('fuse', concat([apply('exp', x), apply('tanh', y)], 1)), [
      'for i < 8, j < 32:',
      'output0[64i + j] = exp(input0[32i + j])',
      'for i < 8, j < 32:',
      'output0[32 + 64i + j] = tanh(input1[32i + j])',
    ]);
  });

  it('stores a costly value that two nests read, and computes a cheap one twice', () => {
    const readers = (shared: Node) => [apply('add', shared, 1), apply('add', shared, 2)];
    assert.equal(nestsOf(readers(apply('exp', x))), 3);
    assert.equal(nestsOf(readers(apply('relu', x))), 2);
  });

  it('computes each exponential of a softmax once', () => {
    const lines = linesAfter('fuse', softmax(input(0, [8, 10])));
    assert.deepEqual([countOf(lines, /^for /), countOf(lines, /exp\(/)], [4, 1]);
  });

  it('adds short products in one nest, and long ones in one each', () => {
    const sumOf = (depth: number) =>
      apply(
        'add',
        ...[0, 2].map((at) => matMul(input(at, [64, depth]), input(at + 1, [depth, 64]))),
      );
    assert.deepEqual([nestsOf(sumOf(32)), nestsOf(sumOf(1000))], [1, 2]);
  });

  it('stores a product in its own order before its windows are pooled', () => {
    const image = reshape(matMul(input(0, [64, 2]), input(1, [2, 16])), [1, 8, 8, 16]);
    const lines = linesAfter('fuse', maxPool(image, sameSlides(8, 2, 2)));
    assert.deepEqual([lines[0], lines[2]], ['for i < 64, j < 16:', 'scratch0[16i + j] = t0']);
  });

  it('transposes a factor whose lanes would be scattered', () => {
    const product = matMul(input(0, [256, 128]), input(1, [64, 128]), false, true);
    assert.deepEqual(linesAfter('fuse', product).slice(0, 4), [
      'for i < 128, j < 64:',
      'scratch0[64i + j] = input1[i + 128j]',
      'for i < 256, j < 64:',
      't0 = dot(input0[128i + k], scratch0[j + 64k]) over k < 128',
    ]);
  });

  it('copies the rows of an embedding without a temporary', () => {
    assert.deepEqual(linesAfter('fuse', gather(input(0, [1, 100, 8]), input(1, [1, 5]))), [
      'for x < 5, i < 8:',
      'row = input1[x]',
      'output0[8x + i] = input0[8row + i]',
    ]);
  });
});
