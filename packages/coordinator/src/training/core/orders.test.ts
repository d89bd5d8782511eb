import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Effect, ModelChange, Order } from './events.ts';
import type { State } from './state.ts';
import { step } from './step.ts';
import { create, join, kinds, result } from './testing.ts';

function driven(): State {
  const state = create({
    isDriven: true,
    phases: [{ name: 'fit', updates: ['generator'], repeat: 1, readsData: true }],
    totalSteps: 1,
    workersWanted: 1,
    checkpointEverySteps: 0,
    gridSamples: 0,
    evaluate: { everySteps: 0, evaluations: [{ name: 'validation', samples: 8 }] },
  });
  assert.equal(kinds(join(state, 'a')).at(-1), 'rest');
  return state;
}

const order = (state: State, wanted: Order): Effect[] =>
  step(state, { type: 'order', ...wanted }, 0);

function completeStep(state: State): Effect[] {
  step(state, result(state, 'a', [0, 1, 2, 3]), 0);
  return step(state, { type: 'committed' }, 0);
}

test('a driven run rests once after the steps of an order, whatever its planned length', () => {
  const state = driven();
  assert.deepEqual(step(state, { type: 'tick' }, 0), []);
  order(state, { task: 'gradient', steps: 2 });
  assert.deepEqual(kinds(completeStep(state)), ['complete-step', 'begin', 'assign']);
  assert.deepEqual(kinds(completeStep(state)), ['complete-step', 'rest']);
  assert.deepEqual(kinds(step(state, { type: 'stop', reason: 'done' }, 0)), ['bye', 'finish']);
});

test('workers get the weights again, the frozen ones too, only if the program has changed them', () => {
  const state = driven();
  const evaluate = (changed: ModelChange) => {
    const assign = order(state, { task: 'evaluate', evaluation: 0, samples: 3, changed }).find(
      (each) => each.do === 'assign',
    )!;
    step(state, result(state, 'a', [0, 1, 2], {}, 'evaluate'), 0);
    assert.deepEqual(kinds(step(state, { type: 'tallied' }, 0)), ['rest']);
    return assign.sends.filter((name) => !assign.held.includes(name));
  };
  evaluate('nothing');
  assert.deepEqual(evaluate('nothing'), []);
  assert.deepEqual(evaluate('optimizer'), []);
  assert.deepEqual(evaluate('weights'), ['generator', 'discriminator']);
});

test('at another round, or with another batch, workers join anew and earlier answers do not count', () => {
  const state = driven();
  order(state, { task: 'gradient', steps: 1, round: 0 });
  const late = result(state, 'a', [0, 1, 2, 3]);
  completeStep(state);
  const batch = { batchSize: 6, shardCount: 2 };
  assert.deepEqual(kinds(order(state, { task: 'gradient', steps: 1, round: 0, batch })), ['bye']);
  const joined = join(state, 'a');
  assert.deepEqual(joined.find((each) => each.do === 'assign')!.shards, [0, 1]);
  assert.deepEqual(kinds(step(state, late, 0)), ['count-dropped']);
  step(state, result(state, 'a', [0, 1]), 0);
  assert.deepEqual(kinds(step(state, { type: 'committed' }, 0)), ['complete-step', 'rest']);
  assert.deepEqual(kinds(order(state, { task: 'gradient', steps: 1, round: 1, batch })), [
    'begin',
    'assign',
  ]);
});

test('generated samples go to the program that ordered them, also after their worker has died', () => {
  const state = driven();
  const request = { count: 3 };
  const begun = order(state, { task: 'generate', request }).find((each) => each.do === 'begin')!;
  assert.deepEqual([begun.task, begun.request], ['generate', request]);
  step(state, { type: 'down', peer: 'a' }, 0);
  assert.ok(kinds(join(state, 'b')).includes('assign'));
  assert.deepEqual(kinds(step(state, result(state, 'b', [0], {}, 'generate'), 0)), [
    'measure',
    'deliver',
    'rest',
  ]);
  assert.equal(state.cursor.step, 0);
});
