import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { countOf, createPairingTrial } from './infer-pairings.ts';

const numbers = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, index) => first + index);

/** Returns the number of pairs in two folders of numbered images, unless they are no pairing. */
function countPairs(inputs: readonly number[], targets: readonly number[]): number | undefined {
  const files = [
    ...inputs.map((number) => `input/${number}.png`),
    ...targets.map((number) => `target/${number}.png`),
  ].map((name) => ({ name, path: name, size: 1, stamp: '' }));
  const pairing = createPairingTrial(files)([{ folder: 'input' }, { folder: 'target' }]);
  return pairing && countOf(pairing);
}

describe('createPairingTrial', () => {
  test('finds the pairs if one side has far more files', () => {
    assert.equal(countPairs(numbers(0, 20), numbers(0, 4)), 4);
    assert.equal(countPairs(numbers(0, 4), numbers(0, 20)), 4);
  });

  test('needs partners for half of the smaller side', () => {
    assert.equal(countPairs(numbers(0, 20), numbers(18, 4)), 2);
    assert.equal(countPairs(numbers(0, 20), numbers(19, 4)), undefined);
  });
});
