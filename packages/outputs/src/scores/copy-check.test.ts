import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { joinRows, imageInput, printed, realRows, splitRows } from '@lockstep/shared';
import { PNG } from 'pngjs';
import { writeFiles } from '../../../data/src/testing.ts';
import { countCopies, createCopyCheck } from './copy-check.ts';

const points = (...values: number[]): Float32Array[] =>
  splitRows(Float32Array.from(values), values.length);

describe('copy check', () => {
  test('flags a sample unusually close to one training image', async () => {
    // More than a block, with one image twice.
    const training = points(...Array.from({ length: 40 }, (_, index) => 10 * index), 390, 391);
    assert.equal(await countCopies(points(0, 14, 352, 389.9), training), 4);
    assert.equal(await countCopies(points(-6, 15, 389, 1000), training), 0);
  });

  test('warns once, at the first grid with enough copies', async (t) => {
    const path = await mkdtemp(join(tmpdir(), 'lockstep-copies-'));
    t.after(() => rm(path, { recursive: true, force: true }));
    const grey = (level: number): Uint8Array => new Uint8Array(28 * 28).fill(level);
    const file = (level: number): Buffer =>
      PNG.sync.write({ width: 28, height: 28, data: Buffer.from(grey(level)) } as PNG, {
        colorType: 0,
        inputColorType: 0,
        inputHasAlpha: false,
      });
    await writeFiles(path, { 'a.png': file(0), 'b.png': file(20), 'c.png': file(40) });
    const recipe = builtInRecipe('stylegan');
    const warnings: string[] = [];
    const run = {
      recipe,
      dataset: { count: 3 },
      dataRequest: { path, split: 'train', recipe },
    } as never;
    const check = createCopyCheck(run, 4, { warn: (line) => void warnings.push(printed(line)) });
    const grids = [
      [200, 200, 200, 200],
      [200, 21, 200, 200],
      [0, 20, 40, 40],
    ];
    for (const [step, levels] of grids.entries())
      await check(
        step,
        joinRows(levels.map((level) => realRows(imageInput(recipe)!.spec, grey(level)))),
      );
    assert.equal(warnings.length, 1);
    assert.match(warnings[0]!, /begun to memorize: 1 of the 4 images of step 1 /);
  });

  test('does not count noise as a copy of identical training images', async () => {
    const blank = new Float32Array(8);
    assert.equal(await countCopies([blank.map((_, index) => index % 3)], [blank, blank]), 0);
  });
});
