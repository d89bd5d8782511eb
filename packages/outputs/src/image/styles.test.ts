import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { checkRecipe } from '@lockstep/shared';
import { planStyles } from './styles.ts';

const none = { truncation: undefined, mix: undefined, path: undefined, count: undefined };

describe('planStyles', () => {
  test('derives the image count and directory name from the options', () => {
    const asked = (options: object) => {
      const styled = planStyles(builtInRecipe('stylegan'), { ...none, ...options });
      return styled && [styled.count, styled.suffix];
    };
    assert.equal(asked({ count: 3 }), undefined);
    assert.deepEqual(asked({ truncation: 0, count: 3 }), [undefined, 'truncation-0']);
    assert.deepEqual(asked({ mix: 3 }), [16, 'mix-3']);
    assert.deepEqual(asked({ path: 3, truncation: 0.5 }), [72, 'truncation-0.5-path-3']);
    assert.throws(() => asked({ mix: 2, path: 2 }), {
      code: 'usage',
      message: /--mix and --path both/,
    });
  });

  test('rejects style options without styles, and styles without images', () => {
    assert.equal(planStyles(builtInRecipe('gan'), { ...none, path: 2 })!.count, 48);
    assert.throws(() => planStyles(builtInRecipe('gan'), { ...none, path: 2, truncation: 0.5 }), {
      code: 'usage',
      message: /--truncation is for .* 'gan' has none/,
    });
    const { styles } = builtInRecipe('stylegan');
    assert.throws(
      () => checkRecipe({ ...builtInRecipe('gpt'), styles }, 'It'),
      /styles applies only to recipes that generate images/,
    );
    assert.throws(
      () =>
        checkRecipe({ ...builtInRecipe('stylegan'), styles: { ...styles, inputs: ['w'] } }, 'It'),
      /a random input of the recipe, not 'w'/,
    );
  });
});
