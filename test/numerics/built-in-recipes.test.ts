/**
 * A built-in recipe's hash promises its numbers: runs resume by it in later versions, and workers
 * join. The fixture holds, for each recipe, the hash and the fingerprint of what it computes.
 *
 * If this fails because a recipe was meant to give other numbers, have `builtInHash` write another
 * edition than 1 for that recipe alone (packages/models/src/recipes/built-in-hash.ts), then write
 * the fixture anew with UPDATE_GOLDEN=1. Runs of the former numbers are refused from then on.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { loadBuiltInRecipe, loadRecipe, recipeNames } from '@lockstep/models';
import { mnistArguments } from '@lockstep/shared';
import { root } from '../support/harness.ts';
import { largeRecipes, readyCompute } from '../support/numerics.ts';

interface Promised {
  readonly hash: string;
  /**
   * Fingerprint of what the recipe computes; large recipes have none. With one row of images,
   * since `diffusion` takes half a minute to draw eight of them.
   */
  readonly fingerprint?: string;
}

const file = join(root, 'test/fixtures/built-in-recipes.json');

describe('stability of built-in recipes', () => {
  test('an unchanged recipe hash implies unchanged numbers', async () => {
    const present: Record<string, Promised> = {};
    for (const name of recipeNames) {
      const { recipe, hash } = loadBuiltInRecipe(name);
      present[name] = {
        hash,
        ...(largeRecipes.includes(name)
          ? {}
          : {
              fingerprint: await (
                await readyCompute({ ...recipe, gridRows: 1 }, 2, 1)
              ).fingerprint(),
            }),
      };
    }
    if (process.env['UPDATE_GOLDEN'] === '1')
      writeFileSync(file, `${JSON.stringify(present, undefined, 2)}\n`);
    assert.deepEqual(present, JSON.parse(readFileSync(file, 'utf8')));
  });

  test('stored runs of table, which lack the setting degree, keep their numbers', async () => {
    const { recipe } = await loadRecipe('table', () => mnistArguments({ bins: 32, width: 64 }));
    const fingerprint = await (await readyCompute({ ...recipe, gridRows: 1 }, 2, 1)).fingerprint();
    assert.equal(fingerprint, '852ca10e431dc1a95f43cd1fcd55dd163c08e80d0c63b1debf92a180c106023c');
  });

  test('stored runs of conv-gan, which lack the setting decay, keep their hash and their numbers', async () => {
    const { recipe, hash } = loadBuiltInRecipe('conv-gan', mnistArguments({ width: 16, depth: 0 }));
    assert.equal(hash, 'b279e12aafbbf753f05369683a5ed5659b4d2e1d9d91caac57116776429fbcd8');
    assert.equal(
      loadBuiltInRecipe('conv-gan', mnistArguments({ width: 16, depth: 1 })).hash,
      '004e7fc6220e587eb270872f9b4c960749cea3c2f8c6b31b6a92020a4b79555c',
    );
    const fingerprint = await (await readyCompute({ ...recipe, gridRows: 1 }, 2, 1)).fingerprint();
    assert.equal(fingerprint, '7f432b6fd1bcd3c37c27772b4020f42ec40635d9646cd978ea6f3057b0549280');
  });

  test('stored runs without the setting classes match classes=false', async () => {
    const settings = { width: 16, depth: 1, decay: true };
    const stored = loadBuiltInRecipe('conv-gan', mnistArguments(settings));
    assert.equal(stored.hash, '12cebd1593ae1764433f35d039d8aabd0074d798617e5b03a42c88e2002dad54');
    const without = loadBuiltInRecipe('conv-gan', mnistArguments({ ...settings, classes: false }));
    for (const { recipe } of [stored, without])
      assert.equal(
        await (await readyCompute({ ...recipe, gridRows: 1 }, 2, 1)).fingerprint(),
        '262d08fc5d24358ed1f770f1804c98aa357b820ac520583f31e51ac073358e1d',
      );
  });
});
