/** Built-in recipes mirror their images only if the run asks for it. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { loadRecipe, recipeNames } from '@lockstep/models';
import { mnistArguments, type Settings } from '@lockstep/shared';
import { trainBare } from '../support/here.ts';
import { tinyTranslation, writeImagePairs } from '../support/image-pairs.ts';
import { mirroringRecipes } from '../support/numerics.ts';

async function mirrors(name: string, more: Settings = {}): Promise<boolean> {
  const { recipe } = await loadRecipe(name, (settings) => mnistArguments({ ...settings, ...more }));
  return [recipe.real, ...Object.values(recipe.data ?? {})].some(
    (spec) => spec !== undefined && 'augment' in spec && spec.augment?.flip === true,
  );
}

describe('mirroring', () => {
  test('is off in every built-in recipe, until flip=true asks for it', async () => {
    for (const name of recipeNames) assert.equal(await mirrors(name), false, name);
    for (const name of mirroringRecipes) assert.ok(await mirrors(name, { flip: true }), name);
  });

  test('goes on in a resumed run that had it by default', async (t) => {
    const data = join(await writeImagePairs(t), 'halves');
    const args = ['--recipe', 'pix2pix', '--data', data, ...tinyTranslation, 'flip=true'];
    const [asked, stored] = [await trainBare(t, { args }), await trainBare(t, { args })];
    const path = join(stored.directory, 'config.json');
    const config = JSON.parse(await readFile(path, 'utf8')) as { set: string[] };
    const set = config.set.filter((each) => each !== 'flip=true');
    assert.equal(set.length, config.set.length - 1);
    await writeFile(path, JSON.stringify({ ...config, set }));

    const hashes: unknown[] = [];
    for (const { directory } of [asked, stored]) {
      await trainBare(t, { directory, args: ['--resume', '--steps', '8'] });
      hashes.push(
        JSON.parse(await readFile(join(directory, 'summary.json'), 'utf8')).weightsSha256,
      );
    }
    assert.deepEqual(hashes[1], hashes[0] ?? assert.fail('the summary has no hashes'));
  });
});
