import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { input, type Node } from '../graph/node.ts';
import { directConvolutions } from '../operators/convolution/direct.ts';
import { apply } from '../operators/elementwise.ts';
import { matMul } from '../operators/mat-mul.ts';
import { transpose } from '../operators/movement.ts';
import { avx2, avx512, denseLayer, linesAfter, neon, sameSlides } from './testing.ts';

const tilingOf = (output: Node, target = avx2) =>
  linesAfter('tile', output, { target }).findLast((line) => line.startsWith('tiled'))!;
const product = (rows: number, depth: number, columns: number) =>
  matMul(input(0, [rows, depth]), input(1, [depth, columns]));

const { convolve, filterGradient } = directConvolutions((product) => product);

describe('tile', () => {
  it("fills each target's registers with the results of a product", () => {
    const layer = denseLayer(240, 64, 64);
    assert.equal(tilingOf(layer, avx2), 'tiled: i by 6, j by 16; lanes along j');
    assert.equal(tilingOf(layer, avx512), 'tiled: i by 6, j by 64; lanes along j');
    assert.equal(tilingOf(layer, neon), 'tiled: i by 6, j by 16; lanes along j');
  });

  it('takes four vectors of an element-wise nest at a time', () => {
    assert.equal(tilingOf(apply('exp', input(0, [1000]))), 'tiled: i by 32; lanes along i');
  });

  it('lays the lanes along the rows if there is one column', () => {
    assert.match(tilingOf(matMul(input(0, [64, 256]), input(1, [64, 1]), true)), /along i$/);
  });

  it('takes squares of a transposition', () => {
    const transposed = transpose(input(0, [64, 64]), [1, 0]);
    assert.equal(tilingOf(transposed), 'tiled: j by 16, i by 16, j by 8, i by 8; lanes along j');
  });

  it('lets few output channels share each vector of pixels', () => {
    const [x, filter] = [input(0, [24, 14, 14, 1, 32]), input(1, [3, 3, 1, 32, 4])];
    assert.match(tilingOf(convolve(x, filter, sameSlides(14, 3)), avx512), /m by 4, l by 16; /);
  });

  it('takes at most seven rows that lie whole pages apart', () => {
    assert.match(tilingOf(product(140, 1024, 32), avx512), /i by 7, j by 32; /);
  });
});

describe('blocks', () => {
  it('goes row by row through a product that fits into the cache', () => {
    assert.equal(tilingOf(product(60, 200, 200)), 'tiled: i by 6, j by 16; lanes along j');
  });

  it('goes through all rows with a part of a factor that is larger than the cache', () => {
    assert.match(
      tilingOf(product(48, 200, 4000)),
      /^tiled: (i by 48, j by 16, i by 6|j by \d+, i by 6, j by 16);/,
    );
  });

  it("takes a filter's gradient a few samples at a time", () => {
    const [x, dy] = [input(0, [32, 14, 14, 1, 32]), input(1, [32, 7, 7, 1, 64])];
    assert.match(tilingOf(filterGradient(x, dy, sameSlides(14, 4, 2))), /^tiled: k by [1-8], /);
  });
});
