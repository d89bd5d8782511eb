/** A little data for image-to-image translation, and helpers to compare its results. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { PNG } from 'pngjs';
import { evaluate } from '../../packages/coordinator/src/commands/evaluating/evaluate.ts';
import { predict } from '../../packages/coordinator/src/commands/predicting/predict.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { temporaryDirectory } from './harness.ts';
import { cacheIn } from './here.ts';

/** Smooth waves in colour. `invertedFrom`: the column from which the waves repeat as a negative. */
export function waves(seed: number, width: number, height: number, invertedFrom = width): Buffer {
  const png = new PNG({ width, height });
  png.data.forEach((_, at) => {
    const [y, x, channel] = [Math.floor(at / 4 / width), Math.floor(at / 4) % width, at % 4];
    const column = x < invertedFrom ? x : x - invertedFrom;
    const level = 128 + 100 * Math.sin(0.3 * column * (1 + (seed % 3)) + 0.2 * y * channel + seed);
    png.data[at] = channel === 3 ? 255 : x < invertedFrom ? level : 255 - level;
  });
  return PNG.sync.write(png);
}

/** Flags for a few quick steps that change the weights clearly. */
export const tinyTranslation =
  '--steps 6 --batch-size 3 --shards 3 --learning-rate 0.01 --set width=4 blocks=1 cropSize=16'.split(
    ' ',
  );

/**
 * Writes `halves/` with pairs side by side, `domains/` with trainA to testB, `larger/` with targets
 * of twice the size, and `new/` with images of sizes that are not trained.
 */
export async function writeImagePairs(t: TestContext): Promise<string> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const files = [0, 1, 2, 3, 4, 5].flatMap((n) => {
    const split = n < 4 ? 'train' : 'test';
    return [
      [`halves/${split}/${n}.png`, waves(n, 64, 32, 32)],
      [`domains/${split}A/${n}.png`, waves(n, 32, 32)],
      [`domains/${split}B/${n < 4 ? `other${n * n}` : n}.png`, waves(n, 32, 32, 0)],
      [`larger/${split}/low/${n}.png`, waves(n, 16, 16)],
      [`larger/${split}/high/${n}.png`, waves(n, 32, 32, 0)],
    ];
  });
  await writeFiles(folder, {
    ...Object.fromEntries(files),
    'new/odd.png': waves(7, 45, 27),
    'new/album/tiny.png': waves(8, 3, 5),
  });
  return folder;
}

/** Runs `coordinator predict` on jit, and returns the folder with its results. */
export async function predictImages(
  t: TestContext,
  runDirectory: string,
  data: string,
  ...flags: string[]
): Promise<string> {
  const to = join(await temporaryDirectory(t), 'results');
  const args = [
    '--run-dir',
    runDirectory,
    '--data',
    data,
    ...(flags.includes('--to') ? [] : ['--to', to]),
    ...flags,
  ];
  assert.equal(await predict([...args, '--backend', 'jit', '--log-level', 'error']), 0);
  return to;
}

/** Runs `coordinator evaluate` on jit, and returns its count and the scores from A to B. */
export async function evaluateImages(
  t: TestContext,
  runDirectory: string,
  ...flags: string[]
): Promise<{ count: number } & Record<'output' | 'input', { mae: number; psnr: number }>> {
  const to = await temporaryDirectory(t);
  const args = ['--run-dir', runDirectory, '--to', to, ...flags];
  assert.equal(await evaluate([...args, '--backend', 'jit', '--log-level', 'error']), 0);
  const { count, scores } = JSON.parse(await readFile(join(to, 'evaluation.json'), 'utf8'));
  return { count, ...scores.predict };
}

export const readPng = async (...path: string[]): Promise<PNG> =>
  PNG.sync.read(await readFile(join(...path)));

/** The largest difference between two images of one size, in levels of 255. */
export function levelsApart(one: Pick<PNG, 'width' | 'height' | 'data'>, other: PNG): number {
  assert.deepEqual([one.width, one.height], [other.width, other.height]);
  return other.data.reduce((most, level, at) => Math.max(most, Math.abs(level - one.data[at]!)), 0);
}
