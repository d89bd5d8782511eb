/** A run on pairs of images learns the direction that its user means. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { evaluateImages, tinyTranslation, waves } from '../support/image-pairs.ts';

describe('pairs whose names do not tell the input', () => {
  test('are refused with the flags for both directions, which train and score', async (t) => {
    const data = await temporaryDirectory(t);
    cacheIn(t, await temporaryDirectory(t));
    const files = ['photo', 'sketch'].flatMap((folder, side) =>
      [0, 1, 2].map((index) => [`${folder}/${index}.png`, waves(index + side, 16, 16)] as const),
    );
    await writeFiles(data, Object.fromEntries(files));
    const train = (...flags: string[]) =>
      trainHere(t, {
        args: ['--recipe', 'pix2pix', '--data', data, ...flags, ...tinyTranslation],
        skipsPreviews: true,
      });
    await assert.rejects(train(), {
      code: 'data-invalid',
      message: /--fields "?A=photo,B=sketch"?, or .* --fields "?A=sketch,B=photo/,
    });
    const run = await train('--fields', 'A=sketch,B=photo');
    assert.match(run.output(), /INFO A is sketch, and B is photo:/);

    const other = await temporaryDirectory(t);
    const renamed = files.map(([name, png]) => [name.replace('sketch', 'scribble'), png] as const);
    await writeFiles(other, Object.fromEntries(renamed));
    const score = (...flags: string[]) =>
      evaluateImages(t, run.directory, '--data', other, ...flags);
    await assert.rejects(score(), { code: 'data-invalid', message: /A=scribble,B=photo/ });
    assert.equal((await score('--fields', 'A=scribble,B=photo')).count, 3);
  });
});
