import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { closestNames } from './closest-names.ts';

describe('closest names', () => {
  test('suggests similar names, nearest first, and no unrelated ones', () => {
    assert.deepEqual(closestNames('kat', ['a', 'an', 'dog', 'cart', 'Cat']), ['Cat', 'cart']);
    assert.deepEqual(closestNames('nmae', ['name', 'nodes']), ['name']);
    assert.deepEqual(closestNames('x'.repeat(65), ['x'.repeat(64)]), []);
  });
});
