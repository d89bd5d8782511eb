import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { constant } from '../graph/node.ts';
import { sizeOf } from '../graph/shape.ts';
import { averagePool, maxPool, maxPoolGradient, sumPoolGradient } from './pooling.ts';
import { enumerateSlides, forEachTap, numbers, valuesOf } from './testing.ts';
import type { Slide } from './windows.ts';

/** Windows that tile an image have a gradient of their own. */
const tiling = (positions: number, taps: number): Slide => ({
  size: positions * taps,
  positions,
  taps,
  stride: taps,
  dilation: 1,
  before: 0,
});
const nearlyTiling = [{ size: 7 }, { before: 1 }, { positions: 2 }, { stride: 1 }, { dilation: 2 }];

describe('pooling', () => {
  it('has the results and gradients of its definition, for every small window', () => {
    const tilings = [{}, ...nearlyTiling].map((change) => [
      tiling(2, 3),
      { ...tiling(3, 2), ...change },
    ]);
    for (const slides of [...enumerateSlides(), ...tilings]) {
      const image = [2, ...slides.map(({ size }) => size), 1];
      const result = [2, ...slides.map(({ positions }) => positions), 1];
      const [x, dy] = [numbers(image), numbers(result)];
      const windows = Array.from({ length: sizeOf(result) }, (): number[] => []);
      forEachTap(2, slides, (position, _, pixel) => windows[position]!.push(pixel));
      // TensorFlow.js has no windows of padding alone.
      if (windows.some(({ length }) => length === 0)) continue;
      const read = windows.map((pixels) => pixels.map((pixel) => x[pixel]!));
      const [ofSum, ofMax] = [x.map(() => 0), x.map(() => 0)];
      for (const [position, pixels] of windows.entries()) {
        for (const pixel of pixels) ofSum[pixel]! += dy[position]!;
        ofMax[pixels[read[position]!.indexOf(Math.max(...read[position]!))]!]! += dy[position]!;
      }
      const wanted = [
        read.map((values) => Math.max(...values)),
        read.map((values) => values.reduce((sum, each) => sum + each) / values.length),
        ofSum,
        ofMax,
      ];
      const [given, gradient] = [constant(x, image), constant(dy, result)];
      const found = [
        maxPool(given, slides),
        averagePool(given, slides),
        sumPoolGradient(gradient, slides),
        maxPoolGradient(gradient, given, maxPool(given, slides), slides),
      ];
      const listed = (values: Iterable<number>) => Float32Array.from(values).join();
      assert.deepEqual(found.map(valuesOf).map(listed), wanted.map(listed), JSON.stringify(slides));
    }
  });
});
