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
import { loadRecipe, openRecipe, recipeNames } from '@lockstep/models';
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
      const { recipe, hash } = await loadRecipe(name, (settings) =>
        mnistArguments({ ...settings, ...('flip' in settings && { flip: true }) }),
      );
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
    assert.equal(fingerprint, '5dea5cb285659b134deb0e75cead8b7ee0fba48c4b95538fbd4d0901285d0b21');
  });

  for (const [settings, fingerprint] of [
    [
      { width: 16, depth: 0, decay: false, classes: false },
      '71108ed87cc924ed23fbcd846b6683501e10cba98c588e2470984a23530449fa',
    ],
    [
      { width: 16, depth: 1, decay: true, classes: false },
      '82ee1c21ae659eadbf534de920fc0806f6459839c48217f9010352813e84cfff',
    ],
  ] as const)
    test(`conv-gan keeps its numbers with depth=${settings.depth} and without classes`, async () => {
      const { recipe } = (await openRecipe('conv-gan')).make(mnistArguments(settings));
      const compute = await readyCompute({ ...recipe, gridRows: 1 }, 2, 1);
      assert.equal(await compute.fingerprint(), fingerprint);
    });
});
