import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { checkRecipe, LockstepError } from '@lockstep/shared';
import { recipeDescriptions, recipeNames } from './descriptions.ts';
import { builtInRecipe, families } from './index.ts';

describe('built-in recipes', () => {
  test('every recipe is valid and registered under its own name', () => {
    const released =
      'digits aae gan gan-seed dcgan wgan-gp conditional-gan vae classifier dense-gan diffusion flow pictures numbers points gpt distilgpt2 gpt2';
    for (const name of released.split(' ')) assert.ok(recipeNames.includes(name), name);
    assert.deepEqual(
      families.flatMap(({ recipes }) => Object.keys(recipes)),
      recipeNames,
      'each has one family and a description',
    );
    for (const name of recipeNames) assert.equal(checkRecipe(builtInRecipe(name), name).name, name);
  });

  test('every recipe has a description that fits a terminal line', () => {
    for (const name of recipeNames)
      assert.match(recipeDescriptions[name] ?? '', /^.{10,80}$/, name);
  });

  test('an unknown name lists the known ones and suggests a close match', () => {
    const sentence = (name: string): string => {
      try {
        builtInRecipe(name);
      } catch (error) {
        assert.ok(error instanceof LockstepError && error.code === 'recipe-invalid');
        return error.message;
      }
      return assert.fail(`${name} was found`);
    };
    assert.match(sentence('gna'), /Did you mean 'gan'\? Recipes are digits, aae, .*, gpt2[,;]/);
    assert.equal(builtInRecipe('GAN').name, 'gan');
    assert.match(sentence('gan_seed'), /Did you mean 'gan-seed'/);
    assert.doesNotMatch(sentence('wavenet'), /Did you mean/);
    assert.ok(sentence('x'.repeat(100_000)).length < 600);
  });
});
