import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Event } from './events.ts';
import type { State } from './state.ts';
import { step } from './step.ts';
import { create, hello, kinds, ready, refusals } from './testing.ts';

const localHello = (peer: string): Event => ({ ...hello(peer), isLocal: true }) as Event;
const give = (state: State, ...events: Event[]): string[] =>
  events.flatMap((event) => kinds(step(state, event, 0)));

describe('a run with local workers', () => {
  /** Another worker has said HELLO first, and the local one is ready. */
  function afterLocalWorker(): State {
    const state = create({ hasLocalWorkers: true });
    assert.deepEqual(give(state, hello('stray')), []);
    give(state, localHello('own'));
    assert.ok(give(state, ready(state, 'own')).includes('welcome'));
    return state;
  }

  test('refuses an outside worker with different numerics, even if it came first', () => {
    const state = afterLocalWorker();
    const effects = step(state, ready(state, 'stray', { fingerprint: 'other' }), 0);
    assert.deepEqual(
      refusals(effects).map(({ peer, code }) => [peer, code]),
      [['stray', 'numerics-mismatch']],
    );
    assert.equal(state.fingerprint, 'f');
  });

  test('admits an outside worker with the same numerics', () => {
    const state = afterLocalWorker();
    give(state, ready(state, 'stray'));
    assert.equal(state.stage, 'training');
  });

  test('forgets a waiting worker whose connection is lost', () => {
    const state = create({ hasLocalWorkers: true });
    give(state, hello('stray'), { type: 'down', peer: 'stray' }, localHello('own'));
    give(state, ready(state, 'own'));
    assert.deepEqual([...state.workers.keys()], ['own']);
  });

  test("fails with the local workers' error instead of training on an outside worker", () => {
    const state = create({ hasLocalWorkers: true });
    give(state, hello('stray'));
    const failure = { code: 'gpu-unavailable', reason: 'The GPU is full.' } as const;
    const effects = step(state, { type: 'spawn-gave-up', ...failure }, 0);
    assert.deepEqual(effects.at(-1), { do: 'finish', outcome: 'failed', ...failure });
  });

  test('welcomes any worker at once if a checkpoint has the fingerprint', () => {
    const state = create({ hasLocalWorkers: true }, { fingerprint: 'f', manifestKey: 'm' });
    assert.deepEqual(give(state, hello('other')), ['welcome']);
  });
});
