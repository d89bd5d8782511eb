import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { atOnce, createOptimizer, type Manifest, type Parameter } from '@lockstep/shared';
import type { NamedWeight } from '@lockstep/models';
import { type InitialWeights, takeWeights } from './initial-weights.ts';

const initializer = { kind: 'constant', value: 0 } as const;

function manifest(
  weights: readonly [string, number][],
  state: readonly [string, number][] = [],
): Manifest {
  const layout = (
    named: readonly [string, number][],
  ): { parameters: Parameter[]; length: number } => {
    let length = 0;
    const parameters = named.map(([name, size]) => {
      length += size;
      return { name, shape: [size], offset: length - size, initializer };
    });
    return { parameters, length };
  };
  const { parameters, length } = layout(state);
  const moved = {
    parameters: parameters.map((parameter) => ({ ...parameter, momentum: 0.9 })),
    length,
  };
  return { ...layout(weights), ...(state.length === 0 ? {} : { state: moved }), topology: {} };
}

const weight = (name: string, ...values: number[]): NamedWeight => ({
  name,
  shape: [values.length],
  values: Float32Array.from(values),
});
const initialWeightsOf = (
  networks: Readonly<Record<string, readonly NamedWeight[]>>,
): InitialWeights => ({
  nameOrPath: 'old',
  sha256: '',
  networks: new Map(Object.entries(networks)),
});

describe('initial weights from a source', () => {
  test('are matched by name, and unmatched weights keep their random values', () => {
    const manifests = {
      base: manifest(
        [
          ['a', 1],
          ['new', 2],
          ['b', 2],
        ],
        [
          ['mean', 1],
          ['frozen', 1],
        ],
      ),
      head: manifest([['a', 1]]),
    };
    const source = initialWeightsOf({
      base: [
        weight('b', 3, 4),
        weight('frozen', 5),
        weight('gone', 9),
        weight('mean', 6),
        weight('a', 1),
      ],
      other: [],
    });
    const { sentence, fill } = takeWeights(source, manifests);
    const weights = Float32Array.of(-1, -2, -3, -4, -5);
    const state = Float32Array.of(-6, -7);
    const head = Float32Array.of(-8);
    fill('base', weights, state);
    fill('head', head, undefined);
    assert.deepEqual([...weights], [1, -2, -3, 3, 4]);
    assert.deepEqual([...state], [6, 5]);
    assert.deepEqual([...head], [-8]);
    assert.equal(
      sentence,
      'Starting from the weights of old: base takes 4 of 5 (missing, so newly initialized: new; not used: gone); head takes 0 of 1. Not used: other.',
    );
  });

  test('a frozen layer under another name is rejected, since it would stay random', () => {
    const source = initialWeightsOf({ base: [weight('a', 1), weight('old/kernel', 2, 3)] });
    const take = (name: string, size: number, isFrozen = true): string => {
      const { state, ...trained } = manifest([['a', 1]], [[name, size]]);
      const parameters = state!.parameters.map((parameter) => ({
        ...parameter,
        initializer: { kind: 'uniform', min: -1, max: 1 } as const,
        ...(isFrozen && { frozen: true as const }),
      }));
      const base = { ...trained, state: { ...state!, parameters } };
      return takeWeights(source, { base }).sentence;
    };
    assert.throws(() => take('new/kernel', 2), {
      code: 'init-invalid',
      message: /'new\/kernel' is frozen .* their 'old\/kernel' .* Name its layer as in/,
    });
    assert.match(take('old/kernel', 2), /takes all 2/);
    assert.match(take('new/kernel', 3), /takes 1 of 2/);
    assert.match(take('new/kernel', 2, false), /takes 1 of 2/);
  });

  test('a shape mismatch is rejected with file, network, weight and both shapes', () => {
    assert.throws(
      () =>
        takeWeights(initialWeightsOf({ base: [weight('a', 1), weight('b', 1, 2)] }), {
          base: manifest([
            ['a', 1],
            ['b', 3],
          ]),
        }),
      {
        code: 'init-invalid',
        message:
          /^--init-from old: network 'base', weight 'b' has the shape \[2\] in the loaded weights, but \[3\] in the recipe\. Give its layer another name/,
      },
    );
  });

  test("a source without matching names is rejected, listing both sides' names", () => {
    const many = Array.from({ length: 27 }, (_, index) => weight(`w${index}`, 0));
    assert.throws(
      () => takeWeights(initialWeightsOf({ old: many }), { base: manifest([['a', 1]]) }),
      {
        code: 'init-invalid',
        message:
          /none of its weights \(old: w0, .*old: w23 and 3 more\) has the name of one in the recipe \(base: a\)/,
      },
    );
  });

  test('optimizer state follows its weights, and another optimizer type is rejected', () => {
    const remembered = [weight('old', 4, 5), weight('a/cell/b', 6)];
    const source = {
      ...initialWeightsOf({ net: [weight('old', 1, 2), weight('a/cell/b', 3)] }),
      optimizers: new Map([['net', { kind: 'sgd', slots: { velocity: remembered }, scalars: {} }]]),
    };
    const layout: [string, number][] = [
      ['new', 2],
      ['a/b', 1],
    ];
    const taken = takeWeights(source, { net: manifest(layout) });
    const optimizerOf = (spec: Parameters<typeof createOptimizer>[0]) =>
      atOnce(createOptimizer(spec, new Float32Array(3)));
    const optimizer = optimizerOf({ kind: 'sgd', learningRate: 1, momentum: 0.5 });
    taken.restore('net', optimizer);
    assert.deepEqual([...optimizer.state().slots['velocity']!], [0, 0, 6]);
    assert.throws(() => taken.restore('net', optimizerOf({ kind: 'adam', learningRate: 1 })), {
      code: 'init-invalid',
      message:
        /network 'net' was trained by sgd .*and the recipe has adam \(m, v\): use the same optimizer, or drop --init-optimizer/,
    });
  });
});
