/**
 * Weights for classes and words go where these are in the recipe, whatever was added to the data.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Axis, copyByNames, placementOf } from './axes.ts';

function moved(
  name: string,
  there: readonly number[],
  here: readonly number[],
  ...axes: Axis[]
): number[] | undefined {
  const size = (shape: readonly number[]): number =>
    shape.reduce((product, each) => product * each, 1);
  const target = new Float32Array(size(here)).fill(-1);
  const placement = placementOf(
    { name, shape: here, offset: name.startsWith('first') ? 0 : 9 },
    there,
    axes,
  );
  if (placement === undefined) return undefined;
  copyByNames(
    Float32Array.from({ length: size(there) }, (_, index) => index),
    there,
    target,
    here,
    placement,
  );
  return [...target];
}

describe('remapping initial weights', () => {
  test("keeps a class's weights when its index shifts, and new classes stay random", () => {
    const classes: Axis = {
      kind: 'condition',
      there: ['cats', 'dogs'],
      here: ['birds', 'cats', 'dogs'],
    };
    assert.deepEqual(
      moved('heard/kernel', [3, 2], [4, 2], classes),
      [0, 1, -1, -1, 2, 3, 4, 5],
      'after another input',
    );
    assert.deepEqual(
      moved('logits/kernel', [2, 2], [2, 3], classes),
      [-1, 0, 1, -1, 2, 3],
      'as outputs',
    );
    assert.equal(moved('hidden/kernel', [3, 2], [3, 2], classes), undefined);
    assert.equal(moved('hidden/kernel', [3, 2], [5, 2], classes), undefined);
  });

  test('follows vocabulary words whose order has changed', () => {
    const classes: Axis = {
      kind: 'condition',
      there: ['', 'red', 'car'],
      here: ['', 'car', 'red'],
    };
    assert.deepEqual(moved('words/embeddings', [3, 1], [3, 1], classes), [0, 2, 1]);
    assert.equal(moved('hidden/kernel', [3, 1], [3, 1], classes), undefined);
    assert.deepEqual(
      moved('words/embeddings', [3, 1], [2, 1], { ...classes, here: ['', 'car'] }),
      [0, 2],
    );
  });

  test('matches input features by name, and zero-initializes new ones', () => {
    const features: Axis = {
      kind: 'features',
      there: ['town=A', 'area'],
      here: ['town=A', 'town=B', 'area'],
    };
    const classes: Axis = {
      kind: 'classes',
      there: ['low', 'high'],
      here: ['low', 'high', 'middle'],
    };
    assert.deepEqual(
      moved('first/kernel', [2, 2], [3, 3], features, classes),
      [0, 1, -1, 0, 0, 0, 2, 3, -1],
    );
    assert.deepEqual(moved('logits/bias', [2], [3], features, classes), [0, 1, -1]);
    const swapped: Axis = { ...features, here: ['area', 'rooms'] };
    assert.deepEqual(moved('first/kernel', [2, 2], [2, 2], swapped), [2, 3, 0, 0]);
    assert.equal(moved('hidden/kernel', [2, 2], [2, 2], swapped), undefined);
  });
});
