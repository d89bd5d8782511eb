/** What --class and --prompt ask of a model, and what is said if it cannot draw that. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import {
  type ClassSpec,
  conditionRows,
  createLogger,
  mnistArguments,
  type Recipe,
} from '@lockstep/shared';
import { readCondition } from './condition.ts';

const log = createLogger({ level: 'error' });
const learned = (label: Partial<ClassSpec>): Recipe => {
  const args = mnistArguments({
    width: 8,
    guidance: 2,
    drawingSteps: 2,
    flip: true,
    temperature: 1,
    gate: false,
  });
  return builtInRecipe('pictures', {
    ...args,
    data: { ...args.data, label: { shape: [], dtype: 'int32', classes: 1, ...label } },
  });
};

describe('readCondition', () => {
  test('matches a class name regardless of Unicode normalization and case', () => {
    const recipe = learned({ classes: 2, names: ['Thé', 'Café'.normalize('NFD')] });
    assert.equal(readCondition(recipe, { class: 'café', prompt: undefined }, log), 1);
    assert.throws(
      () => readCondition(recipe, { class: 'Bar', prompt: undefined }, log),
      /--class Bar: the model has no such class\. Its classes are Thé, /,
    );
  });

  test('rejects a class for an image model without classes', () => {
    for (const asked of [
      { class: 'dog', prompt: undefined },
      { class: undefined, prompt: 'dog' },
    ])
      assert.throws(
        () => readCondition(learned({}), asked, log),
        /was trained on images without (classes|captions)\. Drop it\.$/,
      );
  });

  test('reads a number as an index only if class names are words', () => {
    const read = (typed: string, label: Partial<ClassSpec>) =>
      readCondition(learned({ classes: 2, ...label }), { class: typed }, log);
    const stored = { names: ['coat', 'bag'], values: [4, 8] };
    assert.equal(read('1', { names: ['1', '2'] }), 0);
    assert.equal(read('7', { names: ['003', '007'] }), 1);
    assert.equal(read('-1', { names: ['-1', '1'] }), 0);
    assert.equal(read('8', stored), 1);
    assert.equal(read('1', { names: ['cat', 'dog'] }), 1);
    for (const label of [{ names: ['1', '2'] }, { names: ['7', 'other'] }, stored])
      assert.throws(() => read('0', label), /no such class/);
  });

  test('refuses a prompt with unknown words other than articles, and names the rest', () => {
    const caption = {
      shape: [3],
      dtype: 'int32',
      classes: 3,
      names: ['', 'red', 'heart'],
      examples: [[1, 2, 0]],
    };
    const recipe = { ...learned({}), conditionedOn: 'caption', data: { caption } } as never;
    const read = (prompt: string) => readCondition(recipe, { prompt }, log);
    assert.deepEqual(read('A red heart'), [1, 2, 0]);
    assert.throws(() => read('a mauve heart'), /not learned mauve\..* give --prompt "heart"\.$/);
    assert.throws(() => read('the'), /not learned the\./);
  });

  test('generates a class without training samples only after --init-from, with a warning', () => {
    const recipe = learned({ classes: 4, counts: [0, 5, 0, 5] });
    assert.deepEqual([...new Set(conditionRows(recipe, 0, 64)['label'])], [1, 3]);
    const warnings: unknown[] = [];
    const warn = (sentence: unknown): void => void warnings.push(sentence);
    assert.throws(() => readCondition(recipe, { class: '2' }, log), /no training samples/);
    const model = { settings: { recipe: {} }, isFineTuned: true } as never;
    assert.equal(readCondition(recipe, { class: '2' }, { ...log, warn }, model), 2);
    assert.match(warnings.join(), /no training samples of this class.* Its classes are 1, 3\./);
  });
});
