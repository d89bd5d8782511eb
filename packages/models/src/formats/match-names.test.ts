/** What Keras and TF.js call the weights of a network, to the names that they have in a recipe. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Manifest, Parameter, StateParameter } from '@lockstep/shared';
import { matchNames } from './match-names.ts';

const initializer = { kind: 'constant', value: 0 } as const;
const parameter = (name: string, ...shape: number[]): Parameter => ({
  name,
  shape,
  offset: 0,
  initializer,
});
const weight = (name: string, ...shape: number[]) => ({ name, shape, values: new Float32Array(0) });
const topology = {
  class_name: 'Sequential',
  config: {
    layers: ['in', 'norm', 'out'].map((name) => ({ class_name: 'Any', config: { name } })),
  },
};
const manifest = (
  parameters: readonly Parameter[],
  frozen: readonly Parameter[] = [],
): Manifest => {
  const state = frozen.map((each): StateParameter => ({ ...each, momentum: 1, frozen: true }));
  return {
    parameters,
    length: 0,
    topology,
    ...(state.length === 0 ? {} : { state: { parameters: state, length: 0 } }),
  };
};
const matched = (
  weights: readonly ReturnType<typeof weight>[],
  wanted: Manifest,
): Record<string, string> =>
  Object.fromEntries([...matchNames(weights, wanted)].map(([name, found]) => [name, found.name]));

describe('matching Keras weight names', () => {
  const wanted = manifest(
    [parameter('lstm/kernel', 1), parameter('norm/gamma', 1), parameter('norm/beta', 1)],
    [parameter('norm/moving_mean', 1)],
  );
  for (const [what, name, to] of [
    ['with the cell of a recurrent layer', 'lstm/lstm_cell_3/kernel', 'lstm/kernel'],
    ['with the name of the model', 'sequential_1/norm/gamma', 'norm/gamma'],
    ['with the names of model and cell', 'sequential/lstm/lstm_cell/kernel', 'lstm/kernel'],
    ['with the number of an output', 'norm/beta:0', 'norm/beta'],
    ['with the number of the weight instead', 'norm/2', 'norm/moving_mean'],
  ] as const)
    test(`matches a name ${what}`, () =>
      assert.deepEqual(matched([weight(name, 1)], wanted), { [to]: name }));

  test('prefers an exact match, and matches neither of two ambiguous names', () => {
    assert.deepEqual(matched([weight('other/norm/beta', 1), weight('norm/beta', 1)], wanted), {
      'norm/beta': 'norm/beta',
    });
    assert.deepEqual(matched([weight('a/norm/beta', 1), weight('b/norm/beta', 1)], wanted), {});
  });
});

describe('matching auto-named TF.js layers by order', () => {
  const wanted = manifest(
    [parameter('out/kernel', 4, 2), parameter('out/bias', 2)],
    [parameter('in/kernel', 4, 4), parameter('in/bias', 4)],
  );
  const first = [weight('dense_Dense8/kernel', 4, 4), weight('dense_Dense8/bias', 4)];

  test('follows network order, wherever frozen weights are listed', () => {
    const stored = [...first, weight('dense_Dense2/kernel', 4, 2), weight('dense_Dense2/bias', 2)];
    assert.deepEqual(matched(stored, wanted), {
      'in/kernel': 'dense_Dense8/kernel',
      'in/bias': 'dense_Dense8/bias',
      'out/kernel': 'dense_Dense2/kernel',
      'out/bias': 'dense_Dense2/bias',
    });
  });

  test('stops at the first layer of another shape', () => {
    const stored = [...first, weight('dense_Dense2/kernel', 4, 9), weight('dense_Dense2/bias', 9)];
    assert.deepEqual(Object.keys(matched(stored, wanted)), ['in/kernel', 'in/bias']);
  });

  test('does not apply to different layer counts or user-chosen names', () => {
    assert.deepEqual(matched(first, wanted), {});
    const chosen = [
      weight('one/kernel', 4, 4),
      weight('one/bias', 4),
      weight('two/kernel', 4, 2),
      weight('two/bias', 2),
    ];
    assert.deepEqual(matched(chosen, wanted), {});
  });
});
