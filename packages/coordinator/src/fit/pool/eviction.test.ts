import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chooseEvicted } from './eviction.ts';

/** Each letter is a variant of the model of that name. */
function choose(held: string, added: string, megabytes: number): number | undefined {
  const size = (modelKey: string) => ({ modelKey, weightBytes: megabytes * 1e6 });
  return chooseEvicted(held.split('').map(size), size(added));
}

test('the worker pool caches sixteen small model variants, or four large models', () => {
  assert.equal(choose('a'.repeat(15), 'a', 1), undefined);
  assert.equal(choose('ab'.repeat(8), 'b', 1), 0);
  assert.equal(choose('ab', 'b', 500), 1);
  assert.equal(choose('abc', 'd', 500), undefined);
  assert.equal(choose('abcd', 'e', 500), 0);
});
