/**
 * Warns when a model begins to copy its training images, for a recipe with `warnsOfCopies`. It
 * compares the images of each preview with them.
 */
import { setImmediate } from 'node:timers/promises';
import { createSampleReader, type PlanRequest, loadDataset } from '@lockstep/data/core';
import {
  createDistanceBlocks,
  joinRows,
  type Logger,
  imageInput,
  realRows,
  type Recipe,
  splitRows,
} from '@lockstep/shared';
import type { Previewer } from '../common/output-kind.ts';
import type { RunDescription } from '../common/trained-model.ts';

/**
 * With more training images, none are compared: that would take long, and so many are not learned
 * by heart.
 */
const mostImages = 5000;
/**
 * Images are compared as thumbnails with sides up to this, which also hides that a copy is a little
 * blurred.
 */
const thumbnailSide = 32;
/**
 * A generated image is a copy if the nearest training image is this many times as far from every
 * other one as from it.
 */
const copyRatio = 2;
/** The share of copies in a grid from which there is a warning. */
const warnedShare = 0.125;
const blockRows = 32;

/** Returns a previewer's `checkCopies`, for previews of so many images. It warns once at most. */
export function createCopyCheck(
  { recipe, dataset, dataRequest: request }: RunDescription,
  images: number,
  log: Pick<Logger, 'warn'>,
): NonNullable<Previewer['checkCopies']> {
  let isDone = recipe.warnsOfCopies !== true || dataset.count > mostImages;
  let training: Promise<Float32Array[]> | undefined;
  const check = async (step: number, grid: Float32Array): Promise<void> => {
    if (isDone) return;
    const generated = splitRows(grid, images).map((image) =>
      makeThumbnail(image, imageInput(recipe)!.spec.shape),
    );
    const copies = await countCopies(
      generated,
      await (training ??= readThumbnails(recipe, request)),
    );
    if (copies < warnedShare * images) return;
    isDone = true;
    log.warn(
      `The model has begun to memorize: ${copies} of the ${images} images of step ${step} are nearly the same as a training image. For more original images, train on more images, or for fewer --steps.`,
    );
  };
  const giveUp = (error: Error): void => {
    isDone = true;
    log.warn(
      `Generated images are no longer checked for copies of training images: ${error.message}`,
    );
  };
  return (step, grid) => check(step, grid).catch(giveUp);
}

/** Counts the generated images that are copies. Training images that are equal count as one. */
export async function countCopies(
  generated: readonly Float32Array[],
  training: readonly Float32Array[],
): Promise<number> {
  const nearest = await findNearest(generated, training, -1);
  const copied = nearest.map(({ index }) => training[index]!);
  const others = await findNearest(copied, training, 0);
  // If all training images are equal, nothing says how near is near.
  if (others[0]!.distance === Infinity) return 0;
  return nearest.filter(({ distance }, image) => copyRatio * distance < others[image]!.distance)
    .length;
}

/** Finds for each row the nearest of the candidates that are farther away than `beyond`. */
async function findNearest(
  rows: readonly Float32Array[],
  candidates: readonly Float32Array[],
  beyond: number,
): Promise<{ index: number; distance: number }[]> {
  const blocks = createDistanceBlocks(rows[0]!.length, blockRows);
  const found = rows.map(() => ({ index: 0, distance: Infinity }));
  const blockOf = (all: readonly Float32Array[], first: number): Float32Array =>
    joinRows(all.slice(first, first + blockRows));
  for (let first = 0; first < candidates.length; first += blockRows) {
    // Lets the event loop go on with training.
    await setImmediate();
    for (let start = 0; start < rows.length; start += blockRows) {
      const squares = blocks.between(blockOf(rows, start), blockOf(candidates, first));
      for (const [row, best] of found.slice(start, start + blockRows).entries())
        for (
          let index = first;
          index < Math.min(first + blockRows, candidates.length);
          index += 1
        ) {
          const distance = Math.sqrt(squares[row * blockRows + index - first]!);
          if (distance > beyond && distance < best.distance)
            Object.assign(best, { index, distance });
        }
    }
  }
  return found;
}

async function readThumbnails(recipe: Recipe, request: PlanRequest): Promise<Float32Array[]> {
  const input = imageInput(recipe)!;
  const dataset = await loadDataset(request);
  try {
    const reader = createSampleReader([input], dataset);
    const memory = new Uint8Array(Math.ceil(input.rowBytes / 4) * 4);
    const thumbnails: Float32Array[] = [];
    for (let id = 0; id < dataset.count; id += 1) {
      if (id % blockRows === 0) await setImmediate();
      const pixels = reader.read([Uint32Array.of(id)], memory).subarray(0, input.rowBytes);
      thumbnails.push(makeThumbnail(realRows(input.spec, pixels), input.spec.shape));
    }
    return thumbnails;
  } finally {
    dataset.close();
  }
}

/** Adds up squares of pixels. Flat images, whose sides are not known, stay as they are. */
function makeThumbnail(image: Float32Array, shape: readonly number[]): Float32Array {
  const [height, width, channels = 1] = shape as [number, number?, number?];
  if (width === undefined) return image;
  const pool = Math.ceil(Math.max(height, width) / thumbnailSide);
  const columns = Math.ceil(width / pool);
  const sums = new Float32Array(Math.ceil(height / pool) * columns * channels);
  for (let y = 0; y < height; y += 1)
    for (let x = 0; x < width; x += 1) {
      const from = (y * width + x) * channels;
      const to = (Math.floor(y / pool) * columns + Math.floor(x / pool)) * channels;
      for (let channel = 0; channel < channels; channel += 1)
        sums[to + channel]! += image[from + channel]!;
    }
  return sums;
}
