import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Effect, ModelChange, PoolRequest } from './events.ts';
import type { State } from './state.ts';
import { step } from './step.ts';
import {
  assignedIn,
  create,
  join,
  kinds,
  plan,
  ready,
  refusals,
  result,
  hello,
} from './testing.ts';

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
  assert.equal(kinds(join(state, 'a')).at(-1), 'idle');
  return state;
}

const submit = (state: State, wanted: PoolRequest): Effect[] =>
  step(state, { type: 'request', ...wanted }, 0);

function completeStep(state: State): Effect[] {
  step(state, result(state, 'a', [0, 1, 2, 3]), 0);
  return step(state, { type: 'committed' }, 0);
}

/** A pool whose workers `a` and `b` have built the variant 1. A variant has `2 * id` shards. */
function createPool() {
  const settings = (id: number, index: number) => ({
    ...plan.run,
    shardCount: 2 * id,
    variant: { id, index },
  });
  const state = create({ isDriven: true, run: settings(1, 0) });
  const build = (peer: string, variant: number, fingerprint = `f${variant}`): Effect[] =>
    step(state, ready(state, peer, { variant, manifestKey: `m${variant}`, fingerprint }), 0);
  const select = (id: number, index: number): string[] =>
    kinds(submit(state, { task: 'select', run: settings(id, index) }));
  for (const peer of ['a', 'b']) {
    step(state, hello(peer), 0);
    build(peer, 1);
  }
  return { state, build, select };
}

describe('a run driven by fit requests', () => {
  test('becomes idle once after the requested steps, whatever its planned length', () => {
    const state = driven();
    assert.deepEqual(step(state, { type: 'tick' }, 0), []);
    submit(state, { task: 'gradient', steps: 2 });
    assert.deepEqual(kinds(completeStep(state)), ['complete-step', 'begin', 'assign']);
    assert.deepEqual(kinds(completeStep(state)), ['complete-step', 'idle']);
    assert.deepEqual(kinds(step(state, { type: 'stop', reason: 'done' }, 0)), ['bye', 'finish']);
  });

  test('resends weights, including frozen ones, only if the script changed them', () => {
    const state = driven();
    const evaluate = (changed: ModelChange) => {
      const assign = submit(state, { task: 'evaluate', evaluation: 0, samples: 3, changed }).find(
        (each) => each.do === 'assign',
      )!;
      step(state, result(state, 'a', [0, 1, 2], {}, 'evaluate'), 0);
      assert.deepEqual(kinds(step(state, { type: 'tallied' }, 0)), ['idle']);
      return assign.sends.filter((name) => !assign.held.includes(name));
    };
    evaluate('nothing');
    assert.deepEqual(evaluate('nothing'), []);
    assert.deepEqual(evaluate('optimizer'), []);
    assert.deepEqual(evaluate('weights'), ['generator', 'discriminator']);
  });

  test('keeps its workers on a jump to another round, and drops earlier results', () => {
    const state = driven();
    submit(state, { task: 'gradient', steps: 1, round: 0 });
    const late = result(state, 'a', [0, 1, 2, 3]);
    completeStep(state);
    const effects = submit(state, { task: 'gradient', steps: 1, round: 0 });
    assert.deepEqual(kinds(effects), ['begin', 'assign']);
    const { sends, held } = effects.find((each) => each.do === 'assign')!;
    assert.deepEqual([sends, held], [plan.networks, []]);
    assert.deepEqual(kinds(step(state, late, 0)), ['count-dropped']);
    assert.deepEqual(kinds(completeStep(state)), ['complete-step', 'idle']);
  });

  test('has workers build each model variant once, until it is evicted', () => {
    const { state, build, select } = createPool();
    assert.deepEqual(select(2, 1), ['select', 'welcome', 'welcome']);
    assert.deepEqual(kinds(build('a', 2)), ['initialise', 'choose-numerics', 'training', 'idle']);
    assert.deepEqual(build('b', 2), []);
    assert.deepEqual(select(1, 0), ['select', 'idle']);
    assert.deepEqual(select(2, 1), ['select', 'idle']);
    assert.deepEqual(select(3, 1), ['select', 'welcome', 'welcome']);
    assert.deepEqual(build('a', 2), [], 'a READY that was repeated');
    assert.equal(kinds(build('a', 3))[0], 'initialise');
    assert.deepEqual(kinds(step(state, { type: 'down', peer: 'b' }, 0)), ['worker-left']);
  });

  test('lets a slow worker catch up with the current variant, and checks its fingerprint', () => {
    for (const fingerprint of ['f2', 'other']) {
      const { state, build, select } = createPool();
      select(2, 1);
      build('a', 2);
      select(1, 0);
      build('b', 2, fingerprint);
      assert.equal(state.workers.get('b')!.isReady, true);
      assert.deepEqual(select(2, 1), ['select', 'welcome', 'idle']);
      const codes = refusals(build('b', 2, fingerprint)).map(({ code }) => code);
      assert.deepEqual(
        [codes, assignedIn(submit(state, { task: 'gradient', steps: 1 }))],
        fingerprint === 'f2'
          ? [[], { a: [0, 1], b: [2, 3] }]
          : [['numerics-mismatch'], { a: [0, 1, 2, 3] }],
      );
    }
  });

  test('delivers generated samples to the requester, even after their worker dies', () => {
    const state = driven();
    const request = { count: 3 };
    const begun = submit(state, { task: 'generate', generation: request }).find(
      (each) => each.do === 'begin',
    )!;
    assert.deepEqual([begun.task, begun.request], ['generate', request]);
    step(state, { type: 'down', peer: 'a' }, 0);
    assert.ok(kinds(join(state, 'b')).includes('assign'));
    assert.deepEqual(kinds(step(state, result(state, 'b', [0], {}, 'generate'), 0)), [
      'measure',
      'deliver',
      'idle',
    ]);
    assert.equal(state.cursor.step, 0);
  });
});
