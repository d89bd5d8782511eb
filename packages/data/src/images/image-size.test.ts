/** In which size images of a folder are read, and which part of them. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { loadDataset } from '../plan-data.ts';
import { writeFiles } from '../testing.ts';
import { sizeChosen } from './infer-images.ts';
import { partOf, sizeInRecipe } from './image-size.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-sizes-'));
after(() => rm(directory, { recursive: true }));

/** Red on the left, green in the middle, blue on the right: thirds of the width. */
function flag(width: number, height: number): Buffer {
  const png = new PNG({ width, height });
  for (let at = 0; at < png.data.length; at += 4) {
    const third = Math.floor((((at / 4) % width) * 3) / width);
    png.data.set([0, 1, 2].map((channel) => (channel === third ? 255 : 0)).concat(255), at);
  }
  return PNG.sync.write(png);
}

const extent = (width: number, height: number) => ({ width, height });
const image = (shape: readonly number[]) => ({
  data: { image: { shape, range: [0, 1] as const } },
});

describe('image size', () => {
  test('picks a size that half of the images fill, up to the limit', () => {
    const square = (side: number) => ({ width: side, height: side, isCropped: true });
    assert.deepEqual(
      sizeChosen([extent(4000, 3000), extent(3000, 4000), extent(900, 50)], 64),
      square(64),
    );
    assert.deepEqual(sizeChosen([extent(40, 60), extent(50, 70)], 64), square(48));
    assert.deepEqual(sizeChosen([extent(64, 64), extent(64, 64)], 32), square(32));
    assert.deepEqual(sizeChosen([extent(9, 5)], 32), square(16));
    assert.equal(
      sizeChosen([extent(28, 28), extent(28, 28)], 32),
      undefined,
      'they have a size that fits',
    );
  });

  test("derives the size from a recipe's shape, even a flattened one", () => {
    assert.deepEqual(sizeInRecipe(image([48, 64, 3])), {
      width: 64,
      height: 48,
      isCropped: true,
      channels: 3,
    });
    assert.deepEqual(sizeInRecipe(image([784])), {
      width: 28,
      height: 28,
      isCropped: true,
      channels: 1,
    });
    assert.deepEqual(sizeInRecipe(image([3072])), {
      width: 32,
      height: 32,
      isCropped: true,
      channels: 3,
    });
    assert.equal(sizeInRecipe(image([10])), undefined);
    assert.equal(
      sizeInRecipe({ data: { label: { shape: [], dtype: 'int32', classes: 2 } } }),
      undefined,
    );
  });

  test('center-crops to the target aspect ratio', () => {
    const size = { width: 32, height: 32, isCropped: true };
    assert.deepEqual(partOf(extent(90, 30), size), { width: 30, height: 30, left: 30, top: 0 });
    assert.deepEqual(partOf(extent(30, 91), size), { width: 30, height: 30, left: 0, top: 30 });
    assert.deepEqual(partOf(extent(90, 30), { ...size, isCropped: false }), {
      width: 90,
      height: 30,
      left: 0,
      top: 0,
    });
  });

  test('crops mixed sizes, and the chosen size can be requested explicitly', async () => {
    const path = join(directory, 'photos');
    await writeFiles(path, { 'a.png': flag(96, 32), 'b.png': flag(300, 100) });
    const request = { path, split: 'train' } as const;
    await assert.rejects(loadDataset(request), /Give one size: --picture-size 64 crops/);
    const dataset = await loadDataset({ ...request, largestImage: 32 });
    assert.equal(dataset.pictureSize, '32');
    assert.deepEqual(dataset.fields[0]!.shape, [32, 32, 3]);
    assert.match(
      dataset.notes!.join(),
      /cropped in the middle and scaled to 32 x 32 \(--picture-size 32\)/,
    );
    const pixels = new Uint8Array(2 * 32 * 32 * 3);
    dataset.read('image', Uint32Array.of(0, 1), pixels);
    assert.deepEqual([...pixels.subarray(0, 3)], [0, 255, 0], 'the middle is green');
    const again = await loadDataset({ ...request, pictureSize: '32' });
    assert.equal(again.computeSha256(), dataset.computeSha256());
    const stretched = await loadDataset({ ...request, pictureSize: '32x32' });
    assert.notEqual(stretched.computeSha256(), dataset.computeSha256());
    stretched.read('image', Uint32Array.of(0, 1), pixels);
    assert.deepEqual([...pixels.subarray(0, 3)], [255, 0, 0], 'all of it is there');
  });

  test("converts images to the recipe's shape and channel count", async () => {
    const path = join(directory, 'flags');
    await writeFiles(path, { 'a.png': flag(90, 30) });
    const dataset = await loadDataset({
      path,
      split: 'train',
      recipe: { name: 'grey', ...image([8, 8, 1]) },
    });
    assert.deepEqual(dataset.fields[0]!.shape, [8, 8, 1]);
    const pixels = new Uint8Array(64);
    dataset.read('image', Uint32Array.of(0), pixels);
    assert.deepEqual(new Set(pixels), new Set([150]), 'how bright green is');
  });
});
