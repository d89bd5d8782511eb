/** What --class and --prompt ask of a model, and what is said if it cannot draw that. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { type ClassSpec, createLogger, mnistArguments, type Recipe } from '@lockstep/shared';
import { readCondition } from './condition.ts';

const log = createLogger({ level: 'error' });
const learned = (label: Partial<ClassSpec>): Recipe => {
  const args = mnistArguments({ width: 8, guidance: 2, drawingSteps: 2, flip: true });
  return builtInRecipe('pictures', {
    ...args,
    data: { ...args.data, label: { shape: [], dtype: 'int32', classes: 1, ...label } },
  });
};

test('a class is found however its accents are stored, and in any letter case', () => {
  const recipe = learned({ classes: 2, names: ['Thé', 'Café'.normalize('NFD')] });
  assert.equal(readCondition(recipe, { class: 'café', prompt: undefined }, log), 1);
  assert.throws(
    () => readCondition(recipe, { class: 'Bar', prompt: undefined }, log),
    /--class Bar: the model has no such class\. Its classes are Thé, /,
  );
});

test('a model of images without classes has none to choose from', () => {
  for (const asked of [
    { class: 'dog', prompt: undefined },
    { class: undefined, prompt: 'dog' },
  ])
    assert.throws(
      () => readCondition(learned({}), asked, log),
      /has learned images without (classes|captions)\. Drop it\.$/,
    );
});
