import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Layout, Manifest } from '@lockstep/shared';
import type { SavedNetwork } from '../training/arithmetic/model.ts';
import { fitNetwork, withAverages } from './network.ts';

/** Each weight has two numbers. */
const layoutOf = (names: string[]): Layout => ({
  parameters: names.map((name, index) => ({
    name,
    shape: [2],
    offset: 2 * index,
    initializer: { kind: 'normal', mean: 0, deviation: 1 },
  })),
  length: 2 * names.length,
});

/** Its weights count up from `first`, its slot from ten more, and its state from twenty more. */
function networkOf(names: string[], states: string[], first: number): SavedNetwork {
  const counting = ({ length }: string[], from: number) =>
    Float32Array.from({ length: 2 * length }, (_, index) => from + index);
  const hasState = states.length > 0;
  return {
    name: 'model',
    manifest: { ...layoutOf(names), ...(hasState && { state: layoutOf(states) }) } as Manifest,
    weights: counting(names, first),
    optimizer: { kind: 'adam', slots: { m: counting(names, first + 10) }, scalars: { first } },
    ...(hasState && { state: counting(states, first + 20) }),
  };
}

describe('fitNetwork', () => {
  test('moves what is stored by name, and keeps the initial values of the rest', () => {
    const initial = networkOf(['b', 'inner', 'a'], ['mean'], 100);
    const { manifest, weights, optimizer, state } = fitNetwork(
      networkOf(['a', 'b'], [], 0),
      initial,
    );
    assert.equal(manifest, initial.manifest);
    assert.deepEqual([...weights], [2, 3, 102, 103, 0, 1]);
    assert.deepEqual([...optimizer.slots['m']!], [12, 13, 112, 113, 10, 11]);
    assert.deepEqual(optimizer.scalars, { first: 0 });
    assert.deepEqual([...state!], [120, 121]);
  });

  test('refuses to drop a stored weight or a stored statistic', () => {
    const initial = networkOf(['a'], [], 100);
    for (const saved of [networkOf(['a', 'b'], [], 0), networkOf(['a'], ['b'], 0)])
      assert.throws(() => fitNetwork(saved, initial), /stored weight 'b' \[2\].*--init-from/);
  });
});

describe('withAverages', () => {
  const adam = { kind: 'adam', learningRate: 1e-3 } as const;
  const averaging = { model: { ...adam, average: { decay: 0.9 } } };
  const saved = networkOf(['a'], [], 0);

  test('starts an average that the optimizer has gained from the stored weights', () => {
    const { slots } = withAverages([saved], averaging)[0]!.optimizer;
    assert.deepEqual(slots, { ...saved.optimizer.slots, average: saved.weights });
  });

  test('keeps a stored average, and adds none that the optimizer lacks', () => {
    const slots = { average: Float32Array.of(7, 8) };
    const averaged = { ...saved, optimizer: { ...saved.optimizer, slots } };
    assert.equal(withAverages([averaged], averaging)[0], averaged);
    assert.equal(withAverages([saved], { model: adam })[0], saved);
  });
});
