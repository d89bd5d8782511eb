import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createBallot, elected } from './bucket-vote.ts';

const slowLink = { lastShardMs: 200, exchangeMs: 100, sharesMemory: false, extraMessages: 28 };

function votesAfter(...rounds: (typeof slowLink)[]) {
  const ballot = createBallot();
  for (const round of rounds) ballot.note(1, round);
  return ballot.votes();
}

test('a member votes for buckets after two rounds in a row in which they would have paid', () => {
  const fastLink = { ...slowLink, exchangeMs: 3 };
  assert.deepEqual(votesAfter(slowLink), []);
  assert.deepEqual(votesAfter(slowLink, fastLink, slowLink), []);
  assert.deepEqual(votesAfter(slowLink, slowLink), [1]);
  // Buckets make the exchange that is left short.
  assert.deepEqual(votesAfter(slowLink, slowLink, fastLink), [1]);
});

test('not if the backward pass is short, or the messages would cost more than it hides', () => {
  for (const round of [
    { ...slowLink, lastShardMs: 15 },
    { ...slowLink, extraMessages: 31 * 28 },
  ])
    assert.deepEqual(votesAfter(round, round, round), []);
});

test('on one host only if the backward pass outlasts the copies, which that of gpt2 does not', () => {
  const gpt2 = { lastShardMs: 34, exchangeMs: 45, sharesMemory: true, extraMessages: 0 };
  const largeShard = { ...gpt2, lastShardMs: 270 };
  assert.deepEqual([votesAfter(gpt2, gpt2), votesAfter(largeShard, largeShard)], [[], [1]]);
});

test('a phase is cut only if every member has voted for it', () => {
  assert.deepEqual(elected([[0, 1], [1, 2], [1]]), new Set([1]));
  assert.deepEqual(elected([[0, 1], []]), new Set());
});
