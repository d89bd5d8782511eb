import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { tensorsOf } from './inbound.ts';

describe('the arrays of a WORK', () => {
  const work = { sends: ['a'], states: ['a', 'b'], averages: ['b', 'a'], sampleBytes: 3 };
  const flats = [1, 2, 3, 4, 5].map((value) => Float32Array.of(value));
  const samples = new Float32Array(Uint8Array.of(7, 8, 9, 0).buffer);

  test('are weights, batch statistics, moving averages and samples, in that order', () =>
    assert.deepEqual(tensorsOf([...flats, samples], work), {
      weights: [flats[0]],
      states: { a: flats[1], b: flats[2] },
      averages: { b: flats[3], a: flats[4] },
      samples: Uint8Array.of(7, 8, 9),
    }));

  test('are refused if one is missing or left over, or the samples have another length', () => {
    for (const wrong of [flats, [...flats, samples, samples], [...flats, new Float32Array(2)]])
      assert.equal(tensorsOf(wrong, work), undefined);
  });
});
