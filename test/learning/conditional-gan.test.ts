/**
 * Do recipes draw the digit that they are told to? The mean of what it draws for each is compared
 * with the means of the real ones.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { openIdx } from '@lockstep/data';
import { refusal, startRun } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';

const digits = 10;
const columns = 8;
const pixels = 784;
const drawn = 10 * digits * columns;

type Means = readonly Float64Array[];

/** The mean image of each digit, with pixels in [0, 1]. */
function meansOf(
  count: number,
  digitOf: (index: number) => number,
  pixelOf: (index: number, pixel: number) => number,
): Means {
  const sums = Array.from({ length: digits }, () => new Float64Array(pixels));
  const counts = Array.from({ length: digits }, () => 0);
  for (let index = 0; index < count; index += 1) {
    counts[digitOf(index)]! += 1;
    for (let pixel = 0; pixel < pixels; pixel += 1)
      sums[digitOf(index)]![pixel]! += pixelOf(index, pixel);
  }
  return sums.map((sum, digit) => sum.map((value) => value / counts[digit]!));
}

async function realMeans(): Promise<Means> {
  const dataset = await openIdx('test');
  const ids = Uint32Array.from({ length: dataset.count }, (_, id) => id);
  const images = new Uint8Array(dataset.count * pixels);
  const labels = new Uint8Array(dataset.count);
  dataset.read('image', ids, images);
  dataset.read('label', ids, labels);
  return meansOf(
    dataset.count,
    (index) => labels[index]!,
    (index, pixel) => images[index * pixels + pixel]! / 255,
  );
}

function distance(one: Float64Array, other: Float64Array): number {
  return one.reduce((sum, value, index) => sum + (value - other[index]!) ** 2, 0);
}

for (const [recipe, black] of [
  ['digits', 0],
  ['conditional-gan', -1],
] as const)
  test(`every grid row of ${recipe} shows its requested digit`, { skip: longOnly }, async (t) => {
    const run = await startRun(t, {
      args: ['--recipe', recipe, '--workers', '2', '--spawn'],
      timeoutMs: 60 * 60_000,
    });
    await run.completed();
    const to = join(run.directory, 'drawn');
    const { code, output } = await refusal(t, 'coordinator', [
      'sample',
      '--run-dir',
      run.directory,
      '--count',
      String(drawn),
      '--to',
      to,
    ]);
    assert.equal(code, 0, output);
    const file = await readFile(join(to, 'samples.npy'));
    const values = new Float32Array(
      Uint8Array.from(file.subarray(10 + file.readUInt16LE(8))).buffer,
    );
    const found = meansOf(
      drawn,
      (index) => Math.floor(index / columns) % digits,
      (index, pixel) => (values[index * pixels + pixel]! - black) / (1 - black),
    );
    const real = await realMeans();
    const nearest = found.map((mean) => {
      const distances = real.map((each) => distance(mean, each));
      return distances.indexOf(Math.min(...distances));
    });
    assert.deepEqual(
      nearest,
      nearest.map((_, row) => row),
    );
  });
