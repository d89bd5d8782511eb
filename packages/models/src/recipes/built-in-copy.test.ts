import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { loadRecipe } from './recipe-file.ts';
import { copyOf } from './built-in-copy.ts';
import { builtInRecipe } from '../families/index.ts';
import { recipeNames } from '../families/descriptions.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-copies-'));
after(() => rm(directory, { recursive: true, force: true }));

describe('copying built-in recipes', () => {
  for (const name of recipeNames)
    test(`a copy of ${name} is a recipe file, with the same settings`, async () => {
      const path = join(directory, `${name}.ts`);
      await writeFile(path, copyOf(name));
      const { recipe } = await loadRecipe(path);
      assert.deepEqual(
        JSON.parse(JSON.stringify(recipe)),
        JSON.parse(JSON.stringify(builtInRecipe(name))),
      );
      assert.deepEqual(Object.keys(recipe.networks), Object.keys(builtInRecipe(name).networks));
    });

  test('an unknown recipe has no copy', () => {
    assert.throws(() => copyOf('../index'), { code: 'recipe-invalid' });
  });
});
