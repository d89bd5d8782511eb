import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createLookahead } from './ahead.ts';
import type { PreparedRound, Round } from './round-device.ts';

const expected = {
  round: 7,
  phase: 1,
  samplePosition: 48,
  table: {},
  isRegular: true,
  shards: [0, 1],
  sizes: [3, 2],
  late: ['discriminator'],
} as unknown as Round;

/** Prepares the expected round, and says what becomes of it when `given` comes. */
function fateOf(given: Round, changing = 'discriminator'): string {
  let fate = 'lost';
  const prepared = { beginEarly() {}, close: () => void (fate = 'closed') } as PreparedRound;
  const lookahead = createLookahead(() => prepared);
  lookahead.take({ ...expected, round: 6, findNext: () => expected });
  assert.ok(lookahead.begin());
  lookahead.beforeChanging(changing);
  return lookahead.take(given) === prepared ? 'used' : fate;
}

describe('a round that was begun early', () => {
  test('is used for an equal job, unless weights that it has read have changed', () => {
    assert.equal(fateOf({ ...expected, shards: [0, 1] }), 'used');
    assert.equal(fateOf(expected, 'generator'), 'closed');
  });

  test('is closed if the job differs in anything', () => {
    for (const change of [
      { round: 8 },
      { phase: 0 },
      { samplePosition: 53 },
      { table: {} },
      { isRegular: false },
      { shards: [0] },
      { shards: [0, 2] },
      { sizes: [3, 3] },
    ])
      assert.equal(fateOf({ ...expected, ...change } as Round), 'closed', JSON.stringify(change));
  });
});
