/**
 * Data augmentation by declared inputs, on wasm: cut into other shards, a batch is changed in the
 * same way, and differently in every round.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { augment, type Augmentation, augmentationNoiseSize } from '@lockstep/shared';
import { loadRecipe } from '@lockstep/models';
import { randomPixels, readyCompute, relativeDistance, wasm } from '../support/numerics.ts';

const batchSize = 12;

/** Changes copies of an image by data augmentation, each by its own dice. */
async function changed(
  image: readonly number[],
  shape: readonly number[],
  dice: readonly number[],
  how: Augmentation,
): Promise<number[]> {
  const tf = (await wasm()).tf;
  const images = tf.tensor([...image], [1, ...shape]);
  const all = tf.tensor([...dice], [1, augmentationNoiseSize]);
  return Array.from(await augment(tf, images, all, how).data());
}

const still = [0, 0.5, 0.5, 0.5, 0.5, 0.5, 0.5];

describe('data augmentation', () => {
  test('gradients of augmented images are independent of sharding and vary by round', async () => {
    const { recipe } = await loadRecipe(join(import.meta.dirname, '../fixtures/augmented.mjs'));
    const samples = randomPixels(batchSize * 784);
    const gradientOf = async (shardCount: number, round: number): Promise<Float32Array> => {
      const compute = await readyCompute(recipe, batchSize, shardCount);
      const shards = Array.from({ length: shardCount }, (_, shard) => shard);
      const { flats } = await compute.gradient({ phase: 0, round, shards, samples });
      compute.dispose();
      return flats[0]!;
    };
    const whole = await gradientOf(1, 5);
    for (const shardCount of [2, 3, 4])
      assert.ok(relativeDistance(await gradientOf(shardCount, 5), whole) < 1e-5);
    assert.ok(relativeDistance(await gradientOf(1, 6), whole) > 1e-3);
  });

  test('flips and shifts images without blurring', async () => {
    const row = [1, 2, 3, 4];
    const shape = [1, 4, 1];
    assert.deepEqual(await changed(row, shape, still, { flip: true, shift: 0.25, zoom: 0.2 }), row);
    assert.deepEqual(
      await changed(row, shape, [1, ...still.slice(1)], { flip: true }),
      [4, 3, 2, 1],
    );
    assert.deepEqual(
      await changed(row, shape, [0, 0.5, 1, ...still.slice(3)], { shift: 0.25 }),
      [2, 3, 4, 4],
      'the edge fills the gap',
    );
    assert.deepEqual(
      await changed([1, 2, 3, 4], [2, 2, 1], [0, 0, ...still.slice(2)], { shift: 0.5 }),
      [1, 2, 1, 2],
      'down',
    );
  });

  test('contrast and saturation changes preserve the mean colour', async () => {
    const pixel = [0.2, 0.4, 0.6];
    const more = await changed(pixel, [1, 1, 3], [...still.slice(0, 5), 1, 0.5], { colour: 0.5 });
    assert.ok(
      more[0]! < 0.15 && Math.abs(more[1]! - 0.4) < 1e-6 && more[2]! > 0.65,
      more.join(', '),
    );
    const lighter = await changed(pixel, [1, 1, 3], [...still.slice(0, 4), 1, 0.5, 0.5], {
      colour: 0.5,
    });
    assert.ok(
      lighter.every((value, index) => Math.abs(value - pixel[index]! - 0.25) < 1e-6),
      lighter.join(', '),
    );
  });

  test("a field's augment function is independent of sharding and varies by round", async () => {
    const { recipe } = await loadRecipe(join(import.meta.dirname, '../fixtures/any-images.mjs'));
    const images = randomPixels(batchSize * 784);
    const samples = new Uint8Array(images.length + batchSize * 4);
    samples.set(images);
    const gradientOf = async (shardCount: number, round: number): Promise<Float32Array> => {
      const compute = await readyCompute(recipe, batchSize, shardCount);
      const { flats } = await compute.gradient({
        phase: 0,
        round,
        shards: [...Array(shardCount).keys()],
        samples,
      });
      compute.dispose();
      return flats[0]!;
    };
    const whole = await gradientOf(1, 5);
    assert.ok(relativeDistance(await gradientOf(1, 6), whole) > 1e-3);
    assert.ok(relativeDistance(await gradientOf(1, 5), whole) === 0);
  });
});
