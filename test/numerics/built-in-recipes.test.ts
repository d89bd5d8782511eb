/**
 * Stored weights rely on what a built-in recipe computes with them. The fixture holds, for each recipe,
 * the hash of what it declares and the fingerprint of what it computes.
 *
 * A network's forward pass changes only behind a new setting, whose former value the migrations fill
 * in (packages/coordinator/src/migrate/recipe.ts). After that, or after an intended change of bits,
 * write the fixture anew with UPDATE_GOLDEN=1.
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
  test('each recipe has its stored hash and numbers', async () => {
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

  for (const [settings, fingerprint] of [
    [
      { width: 16, depth: 0, decay: false, classes: false },
      '7f432b6fd1bcd3c37c27772b4020f42ec40635d9646cd978ea6f3057b0549280',
    ],
    [
      { width: 16, depth: 1, decay: true, classes: false },
      '262d08fc5d24358ed1f770f1804c98aa357b820ac520583f31e51ac073358e1d',
    ],
  ] as const)
    test(`conv-gan keeps its numbers with depth=${settings.depth} and without classes`, async () => {
      const { recipe } = loadBuiltInRecipe('conv-gan', mnistArguments(settings));
      const compute = await readyCompute({ ...recipe, gridRows: 1 }, 2, 1);
      assert.equal(await compute.fingerprint(), fingerprint);
    });
});
