import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Replay } from '@lockstep/shared';
import {
  createLossState,
  judgeDiscriminator,
  judgeLoss,
  type LossState,
} from '../../storage/run/loss-watch.ts';
import { type Evidence, type Expectation, findVerdict, needsReplay } from './learning-verdict.ts';

const regression: Expectation = {
  totalSteps: 1000,
  warmupSteps: 0,
  classes: undefined,
  isPretrained: false,
  isBuiltIn: false,
};
const classifier: Expectation = { ...regression, classes: 10 };

function stateAfter(steps: number, lossAt: (step: number) => number, phases = ['net']): LossState {
  const state = createLossState();
  for (let step = 1; step <= steps; step += 1) judgeLoss(state, step, lossAt(step), phases);
  return state;
}

/** The evidence of a network with the layers `hidden`, of 32 units, and `last`. */
function evidenceOf({ zeroUnits = 5, gradientNorm = 0.1, norm = 5, updateNorm = 0.01 }): Evidence {
  const network = 'net';
  const replay: Replay = {
    weights: [
      { network, name: 'frozen/kernel', norm: 1 },
      { network, name: 'hidden/kernel', norm, gradientNorm },
      { network, name: 'last/kernel', norm: 5, gradientNorm },
      { network, name: 'last/bias', norm: 0, gradientNorm: 0.1 },
    ],
    layers: [{ network, subject: "layer 'hidden' (Dense)", units: 32, zeroUnits }],
  };
  return { replay, samples: 32, updateNorm };
}
const healthy = evidenceOf({});
const dead = evidenceOf({ zeroUnits: 32, gradientNorm: 0 });
const atChance = (): number => Math.LN10;

describe('the verdict on whether a run learns', () => {
  test('names a dead layer and the weights without a gradient', () => {
    assert.match(
      findVerdict(stateAfter(200, atChance), classifier, dead)!,
      /guessing among 10 classes.* 32 of the 32 units of layer 'hidden'.* reaches hidden\/kernel and last\/kernel\. Dead units/,
    );
  });

  test('finds a dead layer although the last bias lowers the loss', () => {
    const state = stateAfter(200, (step) => 0.1 + 0.3 * 0.99 ** step);
    assert.ok(needsReplay(state, regression));
    assert.match(findVerdict(state, regression, dead)!, /layer 'hidden'/);
    assert.equal(findVerdict(state, regression, healthy), undefined);
  });

  test('takes a layer that is 0 for a few samples for no dead one', () => {
    const state = stateAfter(200, (step) => 0.1 + 0.3 * 0.99 ** step);
    for (const samples of [1, 3])
      assert.equal(findVerdict(state, regression, { ...dead, samples }), undefined);
    assert.match(findVerdict(state, regression, { ...dead, samples: 4 })!, /layer 'hidden'/);
  });

  test('blames the learning rate for a clipped cross-entropy that stays at its limit', () => {
    const state = stateAfter(200, (step) => (step === 1 ? Math.LN10 : 14.5));
    assert.match(findVerdict(state, classifier, dead)!, /far too large.* Lower --learning-rate/);
  });

  test('tells the causes apart', () => {
    const flat = stateAfter(200, atChance);
    const jumped = stateAfter(200, (step) => (step === 2 ? 5000 : 2.35));
    const zeros = evidenceOf({ zeroUnits: 32, gradientNorm: 0, norm: 0 });
    const tiny = evidenceOf({ updateNorm: 1e-6 });
    assert.match(findVerdict(flat, classifier, zeros)!, /all zeros: hidden\/kernel\.$/);
    assert.match(findVerdict(flat, regression, tiny)!, /far too small.* 1e-7 of their norm/);
    assert.match(findVerdict(flat, regression, evidenceOf({ gradientNorm: 0 }))!, /saturated/);
    assert.match(findVerdict(jumped, classifier, dead)!, /far too large.* from 2.35 to 5000/);
  });

  test('gives a classifier without a visible fault its whole run, up to 2,000 steps', () => {
    for (const [totalSteps, firstStep] of [
      [937, 900],
      [1000, 1000],
      [Infinity, 2000],
    ] as const) {
      const verdictAt = (step: number, evidence: Evidence): string | undefined =>
        findVerdict(stateAfter(step, atChance), { ...classifier, totalSteps }, evidence);
      assert.equal(verdictAt(firstStep - 1, healthy), undefined);
      for (const evidence of [healthy, {}])
        assert.match(verdictAt(firstStep, evidence)!, /each label/);
    }
  });

  test('takes a noisy regression with a column of two classes for no guessing classifier', () => {
    const expected = { ...regression, classes: 2 };
    const verdictAt = (floor: number): string | undefined => {
      const state = stateAfter(1000, (step) => floor + (0.8 - floor) * 0.99 ** step);
      return findVerdict(state, expected, healthy);
    };
    assert.equal(verdictAt(0.72), undefined);
    for (const floor of [Math.LN2, 0.8]) assert.match(verdictAt(floor)!, /guessing among 2/);
  });

  test('finds a classifier that guesses, wherever its loss began', () => {
    const verdictOf = (first: number, floor: number, known: object, evidence = healthy) => {
      const state = stateAfter(
        1000,
        (step) => Math.LN10 * (floor + (first - floor) * 0.98 ** step),
      );
      return findVerdict(state, { ...classifier, ...known }, evidence) ?? 'none';
    };
    const layers = [{ network: 'net', subject: 'last', units: 10, zeroUnits: 0 }];
    const withLogits = { ...healthy, replay: { ...healthy.replay!, layers } };
    for (const first of [1.3, 3]) {
      assert.match(verdictOf(first, 1.03, { isClassifier: true }), /guessing among 10/);
      assert.match(verdictOf(first, 1.03, {}, withLogits), /guessing among 10/);
      assert.equal(verdictOf(first, 1.03, {}), 'none', 'a model that only gets the classes');
      assert.equal(verdictOf(first, 0.8, { isClassifier: true }), 'none');
    }
    assert.equal(verdictOf(3, 1.5, { isClassifier: true }), 'none', 'a loss with a penalty');
  });

  test('is silent about a loss that passes that of guessing on its way down', () => {
    const known = { ...classifier, isClassifier: true };
    // A penalty on the weights begins high, and fades while the model learns.
    for (const steps of [300, 3000]) {
      const state = stateAfter(steps, (step) => Math.LN10 * 3 * 0.34 ** (step / (steps - 50)));
      assert.equal(findVerdict(state, { ...known, totalSteps: steps }, healthy), undefined);
    }
  });

  test('does not judge a weighted loss by where it has settled', () => {
    const state = stateAfter(1000, (step) => Math.LN10 * (1.03 + 2 * 0.98 ** step));
    const layers = [{ network: 'net', subject: 'last', units: 10, zeroUnits: 0 }];
    const withLogits = { ...healthy, replay: { ...healthy.replay!, layers } };
    assert.equal(findVerdict(state, { ...classifier, isWeighted: true }, withLogits), undefined);
  });

  test('tells a negated loss from one that is rightly negative', () => {
    const negated = stateAfter(200, (step) => -2.3 - step ** 2 / 20);
    assert.match(findVerdict(negated, classifier, {})!, /Check the sign/);
    assert.equal(findVerdict(negated, regression, {}), undefined);
    const squares = stateAfter(400, (step) => -(step ** 2));
    assert.match(findVerdict(squares, regression, {})!, /Check the sign/);
  });

  test('is silent on a flat loss of a model that shows no fault', () => {
    assert.equal(findVerdict(stateAfter(3000, atChance), regression, healthy), undefined);
  });

  test('neither replays nor judges losses that have fallen, or need not', () => {
    const cases: Record<string, readonly [LossState, Expectation]> = {
      'a few steps': [stateAfter(199, atChance), classifier],
      'a warm-up': [stateAfter(900, atChance), { ...classifier, warmupSteps: 800 }],
      'a fine-tuning': [stateAfter(900, atChance), { ...classifier, isPretrained: true }],
      'two phases': [stateAfter(900, atChance, ['critic', 'generator']), classifier],
      'a policy gradient': [stateAfter(900, (step) => (step % 7) - 1), regression],
      'a converged model': [stateAfter(900, (step) => 0.1 + 2.2 * 0.9 ** step), classifier],
    };
    for (const [name, [state, expected]] of Object.entries(cases)) {
      assert.equal(needsReplay(state, expected), false, name);
      assert.equal(findVerdict(state, expected, { updateNorm: 0 }), undefined, name);
    }
  });

  test('names a discriminator that keeps winning, until it is fooled again', () => {
    const state = createLossState();
    const verdictAfter = (steps: number, realScore: number, fakeScore: number): string => {
      for (let step = 0; step < steps; step += 1)
        judgeDiscriminator(state, { realScore, fakeScore });
      return findVerdict(state, regression, {}) ?? 'none';
    };
    assert.equal(verdictAfter(3000, 5, -3), 'none', 'the scores of a critic');
    assert.equal(verdictAfter(1000, 0.99, 0.05), 'none');
    assert.equal(verdictAfter(499, 1, 1e-6), 'none');
    assert.match(verdictAfter(1, 1, 1e-6), /discriminator has won. For 500 steps/);
    assert.equal(verdictAfter(100, 0.9, 0.1), 'none');
    assert.equal(verdictAfter(1900, 0.996, 0.006), 'none');
    assert.match(verdictAfter(100, 0.996, 0.006), /For 2000 steps/);
  });
});
