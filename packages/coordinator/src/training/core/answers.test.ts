/** Set up a state, give it one event, look at the effects. No sockets, no clocks. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Effect, Event } from './events.ts';
import { step } from './step.ts';
import { create, fence, join, kinds, refusals, result } from './testing.ts';

describe('worker results', () => {
  test('a refusal stays within the message size limit, whatever the worker sent', () => {
    const state = create({ workersWanted: 1 });
    join(state, 'a');
    const outcomes = Array.from({ length: 4096 }, () => ({ shard: 2 ** 40, loss: 1, metrics: {} }));
    const effects = step(
      state,
      { ...(result(state, 'a', [0, 1, 2, 3]) as Extract<Event, { type: 'result' }>), outcomes },
      1,
    );
    assert.deepEqual(
      refusals(effects).map(({ reason }) => reason.length),
      [2000],
    );
  });

  test('disconnects a worker whose evaluation result lacks per-shard metrics', () => {
    const evaluate = { everySteps: 1, evaluations: [{ name: 'test', samples: 8 }] };
    const state = create(
      { workersWanted: 1, evaluate },
      { evaluation: { evaluation: 0, start: 0, count: 8 } },
    );
    join(state, 'a');
    const effects = step(
      state,
      { ...result(state, 'a', [0, 1, 2, 3], {}, 'evaluate'), outcomes: [] } as Event,
      0,
    );
    assert.match(JSON.stringify(effects[0]), /its losses are of shards {2}instead of 0,1,2,3/);
  });

  for (const [what, changes, reason] of [
    ['another run', { runId: 'x' }, 'other-run'],
    ['another term', { term: 0 }, 'other-term'],
    ['another peer', { peer: 'z' }, 'unknown-worker'],
    ['another round', { round: 9 }, 'other-round'],
  ] as const) {
    test(`drops and counts a result of ${what}`, () => {
      const state = create();
      join(state, 'a', 'b');
      const effects = step(state, result(state, 'a', [0, 1], changes), 0);
      assert.deepEqual(effects[0], { do: 'count-dropped', reason });
      assert.equal(kinds(effects).includes('accept'), false);
    });
  }

  test('drops a duplicate result', () => {
    const state = create();
    join(state, 'a', 'b');
    const message = result(state, 'a', [0, 1]);
    assert.deepEqual(kinds(step(state, message, 0)), ['measure', 'accept']);
    assert.deepEqual(step(state, message, 0), [{ do: 'count-dropped', reason: 'unasked' }]);
  });

  test('refuses a worker whose result covers other shards than it was assigned', () => {
    const state = create();
    join(state, 'a', 'b');
    const effects = step(state, result(state, 'a', [0, 1, 2, 3]), 0);
    assert.deepEqual(kinds(effects), [
      'refuse',
      'worker-refused',
      'worker-left',
      'shards-reassigned',
      'count-reassigned',
    ]);
    assert.match(JSON.stringify(effects), /covers shards 0,1,2,3 instead of 0,1/);
  });

  test('resends weights to a worker that lacks them, a bounded number of times', () => {
    const state = create();
    join(state, 'a', 'b');
    const need = (): Effect[] =>
      step(
        state,
        {
          type: 'need',
          from: 'a',
          ...fence(state, 'a'),
          workId: state.workers.get('a')!.work!.id,
          networks: ['generator'],
        },
        0,
      );
    const [again] = need();
    assert.deepEqual(again?.do === 'assign' && { shards: again.shards, sends: again.sends }, {
      shards: [0, 1],
      sends: ['generator'],
    });
    need();
    need();
    assert.equal(kinds(need())[0], 'refuse');
  });

  test('counts corrupted tensors and requests them again, a bounded number of times', () => {
    const state = create();
    join(state, 'a', 'b');
    const damaged = (direction: 'sent' | 'received'): Effect[] => {
      const { id } = state.workers.get('a')!.work!;
      const networks = direction === 'sent' ? ['generator'] : [];
      return step(
        state,
        { type: 'need', from: 'a', ...fence(state, 'a'), workId: id, networks, damaged: direction },
        0,
      );
    };
    const [counted, again] = damaged('received');
    assert.deepEqual(counted, { do: 'count-damaged', direction: 'received' });
    assert.deepEqual(again?.do === 'assign' && { shards: again.shards, sends: again.sends }, {
      shards: [0, 1],
      sends: [],
    });
    assert.deepEqual(kinds(damaged('sent')), ['count-damaged', 'assign']);
    // A whole answer clears the count.
    step(state, result(state, 'a', [0, 1]), 0);
    step(state, result(state, 'b', [2, 3]), 0);
    step(state, { type: 'committed' }, 0);
    for (const direction of ['sent', 'received', 'sent'] as const)
      assert.deepEqual(kinds(damaged(direction)), ['count-damaged', 'assign']);
    const last = damaged('received');
    assert.deepEqual(kinds(last).slice(0, 2), ['count-damaged', 'refuse']);
    assert.match(
      JSON.stringify(last[1]),
      /Tensors arrived damaged 4 times in a row\. Check the network/,
    );
  });
});
