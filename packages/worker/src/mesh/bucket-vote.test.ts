import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createBallot, elected } from './bucket-vote.ts';

const slowLink = { lastShardMs: 200, exchangeMs: 100, sharesMemory: false, extraMessages: 28 };

function votesAfter(...rounds: (typeof slowLink)[]) {
  const ballot = createBallot();
  for (const round of rounds) ballot.note(1, round);
  return ballot.votes();
}

describe('vote on overlapping all-reduce with the backward pass', () => {
  test('a worker votes for buckets after two consecutive rounds that would have gained', () => {
    const fastLink = { ...slowLink, exchangeMs: 3 };
    assert.deepEqual(votesAfter(slowLink), []);
    assert.deepEqual(votesAfter(slowLink, fastLink, slowLink), []);
    assert.deepEqual(votesAfter(slowLink, slowLink), [1]);
    // Buckets make the exchange that is left short.
    assert.deepEqual(votesAfter(slowLink, slowLink, fastLink), [1]);
  });

  test('a worker votes against if the backward pass is short or messages cost more', () => {
    for (const round of [
      { ...slowLink, lastShardMs: 15 },
      { ...slowLink, extraMessages: 31 * 28 },
    ])
      assert.deepEqual(votesAfter(round, round, round), []);
  });

  test('on one host, a worker votes for buckets only if the backward pass outlasts the copies', () => {
    const gpt2 = { lastShardMs: 34, exchangeMs: 45, sharesMemory: true, extraMessages: 0 };
    const largeShard = { ...gpt2, lastShardMs: 270 };
    assert.deepEqual([votesAfter(gpt2, gpt2), votesAfter(largeShard, largeShard)], [[], [1]]);
  });

  test('a phase uses buckets only if every worker votes for them', () => {
    assert.deepEqual(elected([[0, 1], [1, 2], [1]]), new Set([1]));
    assert.deepEqual(elected([[0, 1], []]), new Set());
  });
});
