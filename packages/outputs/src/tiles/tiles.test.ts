import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { PixelImage } from '@lockstep/data';
import type { Translation } from '@lockstep/shared';
import fc from 'fast-check';
import { measureReach } from './reach.ts';
import { cutAxis, planTiles, translateImage } from './tiles.ts';

const field = { spec: { shape: [32, 32, 1], range: [0, 255] } };
const translation = { input: field, target: field, scale: 1 } as unknown as Translation;

const imageOf = (height: number, width: number, levelAt: (at: number) => number): PixelImage => ({
  width,
  height,
  channels: 1,
  pixels: new Uint8Array(height * width).map((_, at) => levelAt(at)),
});

describe('cutAxis', () => {
  test('covers any size with aligned tiles, and drops their inner margins', () => {
    const steps = fc.constantFrom(8, 16, 64, 256);
    const margins = fc.integer({ min: 0, max: 224 });
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 5000 }), steps, margins, (size, step, margin) => {
        const spans = cutAxis(size, step, margin);
        assert.deepEqual([spans[0]!.from, spans.at(-1)!.to], [0, size]);
        for (const [index, { start, length, from, to, fadesUntil }] of spans.entries()) {
          assert.deepEqual([start % step, length % step], [0, 0]);
          assert.equal(fadesUntil, spans[index - 1]?.to ?? 0);
          assert.ok(index === 0 || from >= start + margin);
          assert.ok(to <= start + length - (start + length >= size ? 0 : margin));
        }
      }),
      { seed: 1, numRuns: 500 },
    );
  });
});

describe('planTiles', () => {
  const image = { height: 700, width: 1100 };

  test('keeps a tile within the budget', () => {
    const footprint = { bytesPerPixel: 5000, reach: 6 };
    const { rows, columns } = planTiles({ sizeStep: 8, footprint, memoryBytes: 1e8 }, image);
    const bytes = 5000 * rows[0]!.length * columns[0]!.length;
    assert.ok(bytes > 5e7 && bytes <= 1e8, `${bytes}`);
  });

  test('gives a model that normalizes the whole image, or names the budget for that', async () => {
    const compute = async (values: Float32Array) => {
      const mean = values.reduce((sum, value) => sum + value) / values.length;
      return values.map((value) => value - mean);
    };
    const footprint = {
      bytesPerPixel: 500,
      reach: await measureReach({ translation, compute }, 8),
    };
    const planFor = (memoryBytes?: number) =>
      planTiles({ sizeStep: 8, footprint, memoryBytes }, image);
    assert.equal(planFor().columns.length, 1);
    assert.equal(planFor(1e8).wholeBytes, 500 * 704 * 1104);
    assert.deepEqual(planFor(500 * 704 * 1104), planFor());
  });
});

describe('translateImage', () => {
  /** Like a strided network with zero padding: it reads far pixels, and its own position in eight. */
  const local = async (values: Float32Array, [height, width]: readonly [number, number]) =>
    values.map((_, at) => {
      const [y, x] = [Math.floor(at / width), at % width];
      const read = (row: number, column: number): number =>
        row < 0 || column < 0 || row >= height || column >= width
          ? 0
          : values[row * width + column]!;
      return (read(y - 30, x + 30) + read(y + 30, x - 30)) / 3 + (x % 8) + (y % 8);
    });

  test('gives tiles of a local model the pixels of the whole image', async () => {
    const image = imageOf(600, 1000, (at) => (at * 7919) % 251);
    const reach = await measureReach({ translation, compute: local }, 32);
    assert.equal(reach, 30);
    const shares: number[] = [];
    const tiled = await translateImage(
      { translation, sizeStep: 8, compute: local, footprint: { bytesPerPixel: 1, reach } },
      image,
      (share) => {
        shares.push(share);
      },
    );
    const whole = await translateImage({ translation, sizeStep: undefined, compute: local }, image);
    assert.ok(Buffer.from(tiled.pixels).equals(whole.pixels));
    assert.deepEqual([shares.length, shares.at(-1)], [6, 1]);
  });

  test('fades between the tiles of a model that normalizes', async () => {
    let level = 0;
    const compute = async (values: Float32Array) => values.fill((level += 64));
    const { pixels } = await translateImage(
      { translation, sizeStep: 8, compute, footprint: { bytesPerPixel: 1, reach: 32 } },
      imageOf(1, 900, () => 0),
    );
    assert.deepEqual([pixels[0], pixels.at(-1)], [64, 128]);
    assert.ok(pixels.every((each, x) => x === 0 || Math.abs(each - pixels[x - 1]!) <= 4));
  });

  test('pads odd sides for the model, and returns the original size', async () => {
    const image = imageOf(5, 19, (at) => at);
    const compute = async (values: Float32Array, size: readonly number[]) => {
      assert.deepEqual(size, [16, 24]);
      return values;
    };
    assert.deepEqual(await translateImage({ translation, sizeStep: 8, compute }, image), image);
  });
});
