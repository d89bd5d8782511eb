import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { describe, test } from 'node:test';
import { atOnce, partLength } from '../numbers/chunked.ts';
import { hashOfAnswer } from './hash-of-answer.ts';

const outcomes = [{ shard: 0, loss: 1, metrics: {} }];

describe("hash of a worker's answer", () => {
  test('hashes the bytes in chunks that yield to the event loop', () => {
    const flats = [
      new Float32Array(2 * partLength + 5).map((_, index) => Math.sin(index)),
      Float32Array.of(1, 2),
    ];
    const expected = createHash('sha256');
    for (const flat of flats) expected.update(new Uint8Array(flat.buffer));
    const work = hashOfAnswer(flats, outcomes);
    let turns = 0;
    while (work.next().done !== true) turns += 1;
    // Of the check that it is finite, and of hashing.
    assert.equal(turns, 4);
    assert.equal(
      atOnce(hashOfAnswer(flats, outcomes)),
      expected.update(JSON.stringify(outcomes)).digest('hex'),
    );
  });

  test("changes with any bit or loss, but not with a NaN's payload", () => {
    const hash = (values: number[], loss = 1): string =>
      atOnce(hashOfAnswer([Float32Array.from(values)], [{ ...outcomes[0]!, loss }]));
    assert.notEqual(hash([1, 2]), hash([1, 2.0000002]));
    assert.notEqual(hash([1, 2]), hash([1, 2], 3));
    assert.equal(hash([NaN, 2]), hash([1, Infinity]));
  });
});
