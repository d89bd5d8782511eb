import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { input, type Node } from '../graph/node.ts';
import { apply } from '../operators/elementwise.ts';
import { matMul } from '../operators/mat-mul.ts';
import { avx2, avx512, denseLayer, linesAfter, neon } from './testing.ts';

const tilingOf = (output: Node, target = avx2) =>
  linesAfter('tile', output, { target }).findLast((line) => line.startsWith('tiled'))!;
const product = (rows: number, depth: number, columns: number) =>
  matMul(input(0, [rows, depth]), input(1, [depth, columns]));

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

  it('takes a long depth in blocks', () => {
    assert.match(tilingOf(product(64, 4096, 64)), /^tiled: k by \d+, /);
  });

  it('goes through all rows with one strip of a factor that is larger than the cache', () => {
    assert.match(tilingOf(product(48, 1000, 1000)), /j by \d+, i by \d+; lanes along j$/);
  });
});
