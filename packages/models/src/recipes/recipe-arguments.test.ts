/** Recipes that are functions of the data. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { defineRecipe, type RecipeArguments, type Settings, settingsOf } from '@lockstep/shared';
import { loadRecipe } from './recipe-file.ts';

const file = fileURLToPath(new URL('../../../../test/fixtures/any-images.mjs', import.meta.url));
const photos = (settings: Settings): RecipeArguments => ({
  data: {
    image: { shape: [8, 6, 3], range: [0, 1] },
    label: { shape: [], dtype: 'int32', classes: 2, names: ['cat', 'dog'] },
  },
  real: { shape: [8, 6, 3], range: [0, 1] },
  samples: 7,
  settings,
});

describe('recipe arguments', () => {
  test('are passed to the recipe and covered by its hash', async () => {
    const { recipe, hash, given } = await loadRecipe(file, photos);
    assert.deepEqual(recipe.data!['label'], photos({}).data.label);
    assert.deepEqual(given, photos({ width: 5 }));
    assert.equal((await loadRecipe(file, () => given)).hash, hash);
    const turned = JSON.parse(JSON.stringify(given), (_, value: unknown) =>
      typeof value === 'object' && value !== null && !Array.isArray(value)
        ? Object.fromEntries(Object.entries(value).toReversed())
        : value,
    ) as RecipeArguments;
    assert.equal((await loadRecipe(file, () => turned)).hash, hash, 'in any order of names');
    assert.notEqual((await loadRecipe(file, () => photos({ width: 6 }))).hash, hash);
    assert.notEqual((await loadRecipe(file)).hash, hash, 'MNIST has other images');
  });

  test('a recipe that rejects the data reports which fields the data has', async () => {
    const without = { data: {}, samples: 7, settings: { width: 5 } } as unknown as RecipeArguments;
    await assert.rejects(
      loadRecipe(file, () => without),
      {
        code: 'recipe-invalid',
        message:
          /any-images\.mjs failed for this data in line 7: Cannot destructure.*The data has no fields\./,
      },
    );
  });

  test('settings take the types of their defaults', () => {
    const defaults = { width: 5, dropout: 0.5, name: 'x', isDeep: false };
    const set = (...each: string[]) => settingsOf(defaults, each, 'the recipe');
    assert.deepEqual(set('width=7', 'name=a=b', 'isDeep=true'), {
      width: 7,
      dropout: 0.5,
      name: 'a=b',
      isDeep: true,
    });
    assert.throws(
      () => set('widht=7'),
      /--set widht=7: the recipe has the settings width=5, dropout=0.5, name=x, isDeep=false\./,
    );
    assert.throws(() => set('width'), /given as NAME=VALUE/);
    assert.throws(
      () => set('width=wide'),
      /--set width=wide: this setting takes a number, such as 5\./,
    );
    assert.throws(() => set('isDeep=1'), /takes true or false/);
    assert.throws(() => settingsOf({}, ['toString=1'], 'the recipe'), /the recipe has no settings/);
  });

  test('defineRecipe infers the types of the settings', () => {
    const make = defineRecipe(
      ({ data, settings, samples }) => ({
        name: 'typed',
        batchSize: settings.width + samples,
        epochs: 1,
        data: { image: data.image },
        inputs: {},
        networks: { painter: (tf) => tf.sequential() },
        phases: [
          {
            name: 'paint',
            updates: 'painter',
            inputs: ['image'],
            loss: ({ image }) => ({ loss: image! }),
          },
        ],
        optimizers: { painter: { kind: 'adam', learningRate: 1e-3 } },
      }),
      { width: 3 },
    );
    assert.deepEqual(make.settings, { width: 3 });
    assert.equal(make({ ...photos({}), settings: { width: 4 } }).batchSize, 11);
  });
});
