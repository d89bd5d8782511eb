/** Set up a state, give it one event, look at the effects. No sockets, no clocks. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Effect, Event } from './events.ts';
import type { State } from './state.ts';
import { step } from './step.ts';
import { create, fence, hello, join, kinds, ready, refusals } from './testing.ts';

describe('worker admission', () => {
  test('refuses different parameter manifests, and different numerics unless allowed', () => {
    const state = create();
    join(state, 'a');
    step(state, hello('b'), 0);
    assert.match(
      JSON.stringify(step(state, ready(state, 'b', { manifestKey: 'other' }), 0)),
      /recipe-mismatch/,
    );
    step(state, hello('c'), 0);
    assert.match(
      JSON.stringify(step(state, ready(state, 'c', { fingerprint: 'other' }), 0)),
      /numerics-mismatch.*--allow-mixed-numerics/,
    );
    const lenient = create({ allowMixedNumerics: true });
    join(lenient, 'a');
    step(lenient, hello('c'), 0);
    assert.equal(
      kinds(step(lenient, ready(lenient, 'c', { fingerprint: 'other' }), 0))[1],
      'worker-joined',
    );
  });

  test('counts only the workers that may share the machine of a new one', () => {
    const welcomed = (state: State, peer: string, machine: string) =>
      step(state, { ...hello(peer), backend: 'jit', machine } as Event, 0)
        .flatMap((effect) => (effect.do === 'welcome' ? [effect.message.workers] : []))
        .at(0);
    const state = create({ workersWanted: 2 });
    assert.deepEqual(welcomed(state, 'a', 'first'), { count: 2, awaited: 1 });
    assert.deepEqual(welcomed(state, 'b', 'first'), { count: 2 });
    assert.deepEqual(welcomed(state, 'c', 'second'), { count: 1 });
    assert.deepEqual(welcomed(state, 'd', 'second'), { count: 2 });
  });

  test('a newer worker of the same name replaces the older one', () => {
    const state = create();
    join(state, 'a1');
    const effects = step(state, hello('a2', 'a1'), 0);
    assert.deepEqual(kinds(effects), ['refuse', 'worker-refused', 'worker-left', 'welcome']);
  });

  test('keeps the newer of two same-named processes on a host, in any arrival order', () => {
    const refusedOf = (first: object, second: object): string[] => {
      const state = create();
      step(state, { ...hello('first', 'a'), ...first }, 0);
      const effects = step(state, { ...hello('second', 'a'), ...second }, 0);
      assert.equal(state.workers.size, 1);
      return refusals(effects).map(({ peer }) => peer);
    };
    assert.deepEqual(refusedOf({ startedMs: 1 }, { startedMs: 2 }), ['first']);
    assert.deepEqual(refusedOf({ startedMs: 2 }, { startedMs: 1 }), ['second']);
    // Two hosts' clocks cannot be compared.
    assert.deepEqual(refusedOf({ startedMs: 2 }, { startedMs: 1, host: 'other' }), ['first']);
  });

  test('records the options named in warnings and refusals as structured data', () => {
    const state = create({ workersWanted: 1 });
    const recordedParts = (peer: string, facts: Parameters<typeof ready>[2]) => {
      step(state, hello(peer), 0);
      return step(state, ready(state, peer, facts), 0).flatMap((effect) =>
        effect.do === 'record'
          ? (effect.parts ?? []).filter((part) => typeof part !== 'string')
          : [],
      );
    };
    const parts = [{ options: { precision: 'half' } }];
    assert.deepEqual(recordedParts('a', { remark: '--precision half', parts }), parts);
    assert.deepEqual(recordedParts('b', { fingerprint: 'other' }), [
      { option: 'allowMixedNumerics' },
    ]);
  });

  test("reports the workers' warnings about the recipe only once", () => {
    const state = create();
    const remarks = ['a', 'b'].flatMap((peer) => {
      step(state, hello(peer), 0);
      return kinds(
        step(state, ready(state, peer, { remark: 'It depends on --shards.' }), 0),
      ).filter((kind) => kind === 'recipe-remark');
    });
    assert.deepEqual(remarks, ['recipe-remark']);
  });
});

describe('a fault of the model in a step', () => {
  test('ends the run at once, but only when no worker is left', () => {
    const state = create({ workersWanted: 2 });
    const failure = { code: 'recipe-invalid', reason: 'An id is too large.' };
    const fail = (peer: string): Effect[] =>
      step(state, { type: 'leave', from: peer, ...fence(state, peer), ...failure }, 0);
    join(state, 'a');
    join(state, 'b');
    fail('a');
    assert.equal(state.stage, 'training');
    assert.deepEqual(fail('b').at(-1), { do: 'finish', outcome: 'failed', ...failure });
  });
});

describe('a run with persistent workers', () => {
  const persistent = (peer: string): Event => ({ ...hello(peer), isPersistent: true }) as Event;
  const failure = { code: 'gpu-unavailable', reason: 'Full.' };
  function fail(state: State, peer: string, code = failure.code): Effect[] {
    step(state, persistent(peer), 0);
    return step(state, { type: 'leave', from: peer, ...fence(state, peer), ...failure, code }, 0);
  }

  test('ends with their error as soon as all have failed', () => {
    const state = create({ workersWanted: 2 });
    fail(state, 'a');
    assert.equal(state.stage, 'gathering');
    assert.deepEqual(fail(state, 'b').at(-1), { do: 'finish', outcome: 'failed', ...failure });
  });

  test('starts without those that have failed or differ from it', () => {
    const state = create({ workersWanted: 3 });
    fail(state, 'a');
    join(state, 'b');
    step(state, persistent('c'), 0);
    const effects = step(state, ready(state, 'c', { fingerprint: 'other' }), 0);
    assert.deepEqual(
      refusals(effects).map(({ peer, isMismatch }) => [peer, isMismatch]),
      [['c', true]],
    );
    assert.equal(state.stage, 'training');
  });

  test('waits for the replacement of one whose device has failed', () => {
    const state = create({ workersWanted: 1 });
    fail(state, 'a', 'compute-failed');
    assert.equal(state.stage, 'gathering');
  });

  test('still waits for a lost worker after a spare one has failed', () => {
    const state = create({ workersWanted: 1 });
    step(state, hello('a'), 0);
    fail(state, 'early');
    step(state, ready(state, 'a'), 0);
    fail(state, 'late');
    step(state, { type: 'down', peer: 'a' }, 0);
    assert.equal(state.stage, 'starved');
  });
});
