/** Set up a state, give it one event, look at the effects. No sockets, no clocks. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { step } from './step.ts';
import { assignedIn, create, join, kinds, result } from './testing.ts';

describe('shard scheduling', () => {
  test('assigns contiguous shards and sends all weights once the last worker joins', () => {
    const state = create();
    const effects = join(state, 'a', 'b');
    assert.deepEqual(assignedIn(effects), { a: [0, 1], b: [2, 3] });
    const assigned = effects.find((effect) => effect.do === 'assign')!;
    assert.deepEqual(assigned.sends, ['generator', 'discriminator']);
    assert.deepEqual(assigned.versions, { generator: 0, discriminator: 0 });
  });

  test('commits when every shard has arrived, and sends only changed weights', () => {
    const state = create();
    join(state, 'a', 'b');
    assert.deepEqual(kinds(step(state, result(state, 'b', [2, 3]), 0)), ['measure', 'accept']);
    assert.deepEqual(kinds(step(state, result(state, 'a', [0, 1]), 0)), [
      'measure',
      'accept',
      'commit',
    ]);
    const effects = step(state, { type: 'committed' }, 0);
    assert.deepEqual(assignedIn(effects), { a: [0, 1], b: [2, 3] });
    const assigned = effects.find((effect) => effect.do === 'assign')!;
    assert.deepEqual(assigned.sends, ['discriminator']);
    assert.deepEqual(state.cursor, {
      step: 0,
      phase: 1,
      repetition: 0,
      round: 1,
      samplePosition: 8,
    });
  });

  test('reassigns the shards of a lost worker, to whichever worker is idle first', () => {
    const state = create();
    join(state, 'a', 'b');
    const lost = step(state, { type: 'down', peer: 'a' }, 0);
    assert.deepEqual(kinds(lost), ['worker-left', 'shards-reassigned', 'count-reassigned']);
    const effects = step(state, result(state, 'b', [2, 3]), 0);
    assert.deepEqual(assignedIn(effects), { b: [0, 1] });
    assert.deepEqual(kinds(step(state, result(state, 'b', [0, 1]), 0)), [
      'measure',
      'accept',
      'commit',
    ]);
  });

  test('a late joiner gets unassigned shards at once, or starts in the next round', () => {
    const state = create({ workersWanted: 1 });
    join(state, 'a');
    assert.deepEqual(assignedIn(join(state, 'b')), {});
    step(state, result(state, 'a', [0, 1, 2, 3]), 0);
    assert.deepEqual(assignedIn(step(state, { type: 'committed' }, 0)), { a: [0, 1], b: [2, 3] });
  });

  test('surplus workers stay spare, and the event names the flag that would use them', () => {
    const state = create({ workersWanted: 5 });
    const effects = join(state, 'a', 'b', 'c', 'd', 'e');
    assert.deepEqual(assignedIn(effects), { a: [0], b: [1], c: [2], d: [3] });
    const start = effects.find(
      (effect) => effect.do === 'record' && effect.entry.event === 'training',
    );
    assert.match(JSON.stringify(start), /1 worker is a hot spare; --shards 5 would use all/);
  });
});
