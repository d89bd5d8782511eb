/**
 * What a commit does to a network: check, clip, update, and a copy to send that is never written
 * again.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  answerLength,
  applySummedGradient as applyInParts,
  atOnce,
  inputRows,
  type Manifest,
  type Manifests,
  oneThread,
  type OptimizerSpec,
  partLength,
  ready,
  type Recipe,
  streams,
} from '@lockstep/shared';
import * as model from './model.ts';
import type { Network } from './model.ts';
import * as sent from './sent-weights.ts';

/** Without pauses. */
const createModel = (...args: Parameters<typeof model.createModel>) =>
  atOnce(model.createModel(...args));
const applyGradients = (...args: Parameters<typeof applyInParts<Network>>) =>
  atOnce(applyInParts(...args));
const weightsToSend = (network: Network) => atOnce(sent.weightsToSend(network));
const saved = (trained: model.Model) => structuredClone(model.savedModel(trained));

/** More than one block of the kernels, and not a whole number of lanes. */
const length = 8192 + 13;
const parameter = {
  name: 'only/kernel',
  shape: [length],
  offset: 0,
  initializer: { kind: 'normal', mean: 0, deviation: 1 },
} as const;
const manifests: Manifests = { only: { parameters: [parameter], length, topology: {} } };
const normals = (round: number): Float32Array =>
  inputRows({ shape: [length], distribution: 'normal' }, 5, streams.inputs, round, 0, 1);
const bitsOf = (flat: Float32Array): Uint32Array => new Uint32Array(flat.slice().buffer);

/** All of a recipe that a model reads. */
function recipeWith(optimizer: OptimizerSpec): Recipe {
  return {
    networks: { only: () => undefined },
    optimizers: { only: optimizer },
  } as unknown as Recipe;
}

function networkWith(recipe: Recipe, saved?: readonly model.SavedNetwork[]): Network {
  return createModel(recipe, manifests, 1, { saved }).get('only')!;
}

/** Completed steps: without a schedule, they do not matter. */
const step = 0;
const sgd = recipeWith({ kind: 'sgd', learningRate: 0.5 });

describe('model update', () => {
  for (const bad of [Number.NaN, Infinity, -Infinity]) {
    test(`is skipped for a gradient containing one ${bad}`, () => {
      const network = networkWith(recipeWith({ kind: 'adam', learningRate: 1e-3 }));
      applyGradients([network], normals(1), { step });
      const before = structuredClone({
        weights: network.weights.slice(),
        state: network.optimizer.state(),
      });
      for (const at of [0, 7, 8191, 8192, length - 1]) {
        const gradient = normals(2);
        gradient[at] = bad;
        assert.equal(applyGradients([network], gradient, { step }), undefined);
      }
      assert.deepEqual(
        { weights: network.weights.slice(), state: network.optimizer.state() },
        before,
      );
    });
  }

  test('the largest finite gradients are applied', () => {
    const network = networkWith(sgd);
    const [applied] = applyGradients(
      [network],
      new Float32Array(length).fill(3.4028234663852886e38),
      { step },
    )!;
    assert.ok(
      Math.abs(applied!.gradientNorm / (3.4028234663852886e38 * Math.sqrt(length)) - 1) < 1e-12,
    );
  });

  test('clips only gradients above the limit, and reports the norm before clipping', () => {
    const gradient = normals(1);
    const norm = Math.sqrt(gradient.reduce((sum, value) => sum + value * value, 0));
    for (const clipNorm of [norm / 7, norm * 7]) {
      const recipe = recipeWith({ kind: 'sgd', learningRate: 0.5, clipNorm });
      const network = networkWith(recipe);
      const before = network.weights.slice();
      const [applied] = applyGradients([network], gradient, { step })!;
      assert.ok(Math.abs(applied!.gradientNorm / norm - 1) < 1e-12);
      const scale = clipNorm < norm ? Math.fround(clipNorm / applied!.gradientNorm) : 1;
      const expected = before.map(
        (weight, index) => weight + Math.fround(-0.5 * Math.fround(gradient[index]! * scale)),
      );
      assert.deepEqual(bitsOf(network.weights), bitsOf(expected));
      assert.deepEqual(gradient, normals(1));
    }
  });

  test('weight snapshots are shared until the next commit, and immutable while in use', () => {
    const share = (_: string, length: number) =>
      ready({ flat: new Float32Array(length), changes: () => {} });
    for (const [isShared, isBeingSent] of [
      [false, false],
      [false, true],
      [true, false],
      [true, true],
    ]) {
      const network = createModel(sgd, manifests, 1, { share: isShared ? share : undefined }).get(
        'only',
      )!;
      const before = network.weights;
      const first = weightsToSend(network);
      const bits = bitsOf(first);
      assert.deepEqual(bits, bitsOf(before));
      assert.equal(weightsToSend(network), first);
      applyGradients([network], normals(1), {
        step,
        beforeChange: () => sent.prepareToChange(network, isBeingSent!, oneThread),
      });
      if (isShared || isBeingSent) assert.deepEqual(bitsOf(first), bits);
      // Where workers of this host read them, weights stay; and nobody copies what nobody reads.
      assert.equal(network.weights === before, isShared || !isBeingSent);
      const second = weightsToSend(network);
      assert.notEqual(second, first);
      assert.notDeepEqual(bitsOf(second), bits);
      assert.deepEqual(bitsOf(second), bitsOf(network.weights));
    }
  });

  test('continues bit for bit from a saved model', () => {
    const recipe = recipeWith({ kind: 'adam', learningRate: 1e-3 });
    const straight = createModel(recipe, manifests, 1);
    for (let round = 1; round <= 3; round += 1)
      applyGradients([straight.get('only')!], normals(round), { step });
    const resumed = createModel(recipe, manifests, 1, { saved: saved(straight) });
    for (const model of [straight, resumed])
      applyGradients([model.get('only')!], normals(4), { step });
    assert.deepEqual(saved(resumed), saved(straight));
  });

  test('updates each network with its own optimizer, or none if a gradient is not finite', () => {
    const short = { parameters: [{ ...parameter, shape: [5] }], length: 5, topology: {} };
    const optimizers: Record<string, OptimizerSpec> = {
      first: { kind: 'sgd', learningRate: 0.5 },
      only: { kind: 'adam', learningRate: 1e-3, clipNorm: 0.01 },
    };
    const recipe = {
      networks: { first: () => undefined, only: () => undefined },
      optimizers,
    } as unknown as Recipe;
    const create = (): Network[] => [
      ...createModel(recipe, { first: short, only: manifests['only']! }, 1).values(),
    ];
    const together = create();
    const alone = create();
    for (let round = 1; round <= 3; round += 1) {
      const gradients = [normals(round).subarray(0, 5), normals(round + 10)];
      const flat = Float32Array.of(...gradients[0]!, ...gradients[1]!);
      const stats = applyGradients(together, flat, { step, isMeasured: true });
      assert.deepEqual(
        stats,
        alone.map(
          (network, index) =>
            applyGradients([network], gradients[index]!, { step, isMeasured: true })![0],
        ),
      );
      assert.deepEqual(
        together.map(({ weights }) => bitsOf(weights)),
        alone.map(({ weights }) => bitsOf(weights)),
      );
      for (const at of [2, 5 + 8192])
        assert.equal(applyGradients(together, flat.with(at, NaN), { step }), undefined);
    }
  });

  test('processes long arrays in chunks, bit-identically, yielding in between', () => {
    const long = partLength * 2 + 13;
    const wide: Manifests = {
      only: { parameters: [{ ...parameter, shape: [long] }], length: long, topology: {} },
    };
    const turnsOf = <T>(work: Generator<undefined, T, undefined>): { turns: number; value: T } => {
      for (let turns = 0; ; turns += 1) {
        const { done, value } = work.next();
        if (done === true) return { turns, value };
      }
    };
    const created = turnsOf(model.createModel(sgd, wide, 1));
    // Of drawing the weights, and of copying them to where they are updated.
    assert.equal(created.turns, 4);
    const network = created.value.get('only')!;
    const before = network.weights.slice();
    const gradient = inputRows(
      { shape: [long], distribution: 'normal' },
      5,
      streams.inputs,
      1,
      0,
      1,
    );
    const { turns, value } = turnsOf(applyInParts([network], gradient, { step, isMeasured: true }));
    // Of the norm, and of the update.
    assert.equal(turns, 4);
    assert.deepEqual(
      bitsOf(network.weights),
      bitsOf(before.map((weight, index) => weight + Math.fround(-0.5 * gradient[index]!))),
    );
    const squares = before.reduce(
      (sum, weight, index) => sum + (network.weights[index]! - weight) ** 2,
      0,
    );
    assert.ok(Math.abs(value![0]!.updateNorm! / Math.sqrt(squares) - 1) < 1e-7);
  });

  test('updates buffers from batch statistics, unless one is not finite', () => {
    const constant = (value: number) => ({ kind: 'constant', value }) as const;
    const stateOf = (name: string, momentum: number): Manifest['state'] => ({
      parameters: [{ name, shape: [2], offset: 0, initializer: constant(1), momentum }],
      length: 2,
    });
    const small = { parameters: [{ ...parameter, shape: [3] }], length: 3, topology: {} };
    const both: Manifests = {
      a: { ...small, state: stateOf('a', 0.5)! },
      b: small,
      c: { ...small, state: stateOf('c', 0)! },
    };
    const recipe = {
      networks: { a: () => undefined, b: () => undefined, c: () => undefined },
      optimizers: {
        a: sgd.optimizers['only'],
        b: sgd.optimizers['only'],
        c: sgd.optimizers['only'],
      },
    } as unknown as Recipe;
    const moved = createModel(recipe, both, 1);
    const networks = ['a', 'b', 'c'].map((name) => moved.get(name)!);
    const answer = Float32Array.from(
      [
        [1, 2, 3],
        [4, 5, 6],
        [7, 8, 9],
        [3, 5],
        [-1, -2],
      ].flat(),
    );
    assert.equal(answer.length, answerLength(Object.values(both)));
    const before = structuredClone(saved(moved));
    for (const at of [10, 12])
      assert.equal(applyGradients(networks, answer.with(at, NaN), { step }), undefined);
    assert.deepEqual(saved(moved), before);
    const stats = applyGradients(networks, answer, { step })!;
    assert.deepEqual(
      stats.map(({ gradientNorm }) => gradientNorm ** 2).map(Math.round),
      [14, 77, 194],
      'norms are those of the gradients alone',
    );
    assert.deepEqual(
      networks.map(({ state }) => state && [...state]),
      [[2, 3], undefined, [-1, -2]],
    );
    const resumed = createModel(recipe, both, 1, { saved: saved(moved) });
    assert.deepEqual(saved(resumed), saved(moved));
  });
});
