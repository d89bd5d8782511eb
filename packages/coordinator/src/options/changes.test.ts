import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Resumption, steerRun, valuesAfter } from './changes.ts';

const halved = [{ afterStep: 900, learningRate: 0.005 }];
const steer = (given: Partial<Resumption>) =>
  steerRun({
    first: { learningRate: 0.01, onNonfinite: 'stop' },
    typed: {},
    stored: halved,
    trained: halved,
    step: 2000,
    isWithinStep: false,
    goesBack: false,
    ...given,
  });

describe('steerRun', () => {
  test('applies a changed option from the resumed step on', () => {
    const made = [{ afterStep: 2000, learningRate: 0.001 }];
    assert.deepEqual(steer({ typed: { learningRate: 0.001 } }), {
      changes: [...halved, ...made],
      made,
      warnings: [],
    });
  });

  test('keeps a change when a job restarts with its first command line', () => {
    const { changes, warnings } = steer({ typed: { learningRate: 0.01, onNonfinite: 'stop' } });
    assert.deepEqual(changes, halved);
    assert.match(warnings.join('|'), /^[^|]*keeps --learning-rate 0\.005.* add --step 2000\.$/);
    assert.deepEqual(steer({ typed: { learningRate: 0.005 } }).warnings, []);
  });

  test('allows returning to an earlier value with --step', () => {
    const { changes } = steer({ typed: { learningRate: 0.01 }, goesBack: true });
    assert.deepEqual(changes, [...halved, { afterStep: 2000, learningRate: 0.01 }]);
  });

  test('keeps pending changes unless a flag replaces them', () => {
    const back = { step: 500, trained: [], goesBack: true };
    assert.deepEqual(steer(back).changes, halved);
    assert.deepEqual(steer({ ...back, typed: { learningRate: 0.01 } }).changes, []);
    assert.deepEqual(steer({ ...back, typed: { onNonfinite: 'skip' } }).changes, [
      { afterStep: 500, onNonfinite: 'skip' },
      ...halved,
    ]);
  });

  test('a factor of 1 takes back a rate for all networks, and a pending one', () => {
    const typed = { learningRateFactor: 1 };
    assert.deepEqual(valuesAfter(steer({ first: {}, typed }).changes, 2000), typed);
    const back = { first: {}, step: 500, trained: [], goesBack: true };
    assert.match(
      steer(back).warnings.join(),
      /after step 900\. .* add --learning-rate-factor 1\.$/,
    );
    assert.deepEqual(steer({ ...back, typed }).changes, []);
  });

  test('mid-step, applies a new learning rate next step and --on-nonfinite at once', () => {
    const { made } = steer({ isWithinStep: true, typed: { learningRate: 1, onNonfinite: 'skip' } });
    assert.deepEqual(made, [
      { afterStep: 2001, learningRate: 1 },
      { afterStep: 2000, onNonfinite: 'skip' },
    ]);
  });

  test('trusts the checkpoint over config.json for past steps', () => {
    assert.deepEqual(steer({ stored: [] }).changes, halved);
    const { changes, warnings } = steer({ trained: [] });
    assert.deepEqual(changes, []);
    assert.match(warnings.join(), /trained without --learning-rate 0\.005 after step 900/);
  });
});
