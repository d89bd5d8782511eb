/** What every optimizer must do. A new kind is added to `specs`, and nothing else. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { OptimizerKind, OptimizerSpec } from '../recipe/optimizers.ts';
import { blockLength } from '../numbers/kernels/workspace.ts';
import { inputRows, streams } from '../numbers/rng.ts';
import { carryOut } from '../numbers/threads/tasks.ts';
import { LockstepError } from '../program/errors.ts';
import type { OptimizerState } from './optimizer.ts';
import { createTrained } from './testing.ts';

const specs: Readonly<Record<OptimizerKind | `${OptimizerKind}, ${string}`, OptimizerSpec>> = {
  adam: { kind: 'adam', learningRate: 1e-3 },
  'adam, beta1 0.5': { kind: 'adam', learningRate: 2e-4, beta1: 0.5, epsilon: 1e-8 },
  'adam, no momentum': { kind: 'adam', learningRate: 1e-3, beta1: 0, beta2: 0.9 },
  adamw: { kind: 'adamw', learningRate: 1e-3 },
  'adamw, all given': {
    kind: 'adamw',
    learningRate: 1e-2,
    beta1: 0.8,
    beta2: 0.99,
    epsilon: 1e-6,
    weightDecay: 0.1,
  },
  rmsprop: { kind: 'rmsprop', learningRate: 1e-3 },
  'rmsprop, momentum': {
    kind: 'rmsprop',
    learningRate: 1e-3,
    decay: 0.99,
    momentum: 0.9,
    epsilon: 1e-5,
  },
  adamax: { kind: 'adamax', learningRate: 2e-3 },
  adagrad: { kind: 'adagrad', learningRate: 0.1 },
  adadelta: { kind: 'adadelta', learningRate: 1 },
  'sgd, Nesterov': { kind: 'sgd', learningRate: 0.1, momentum: 0.9, nesterov: true },
  sgd: { kind: 'sgd', learningRate: 0.1 },
  'sgd, with an average': { kind: 'sgd', learningRate: 0.1, average: { decay: 0.9 } },
  'adam, with an average': {
    kind: 'adam',
    learningRate: 1e-3,
    average: { decay: 0.999, warmup: true },
  },
  'adam, reduced on a plateau': {
    kind: 'adam',
    learningRate: 1e-3,
    reduceOnPlateau: { metric: 'loss' },
  },
  'sgd, momentum': { kind: 'sgd', learningRate: 0.1, momentum: 0.9 },
};

const length = 37;
const normals = (round: number): Float32Array =>
  inputRows({ shape: [length], distribution: 'normal' }, 5, streams.inputs, round, 0, 1);
/** Like the parts of a real update, it consists of several blocks of the kernels. */
const partLength = 2 * blockLength;
const long = partLength * 2 + 13;
/** Initial weights and two gradients of several parts. Drawing them takes longer than the tests. */
const longRows = [0, 1, 2].map((round) =>
  inputRows({ shape: [long], distribution: 'normal' }, 5, streams.inputs, round, 0, 1),
);
const bitsOf = (flat: Float32Array): Uint32Array => new Uint32Array(flat.slice().buffer);
const isResumeInvalid =
  (pattern: RegExp) =>
  (error: unknown): boolean =>
    error instanceof LockstepError &&
    error.code === 'resume-invalid' &&
    pattern.test(error.message);

describe('optimizer conformance', () => {
  for (const [name, spec] of Object.entries(specs)) {
    test(`${name}: continues bit for bit after saving and restoring its state`, () => {
      for (const savedAfter of [0, 1, 13]) {
        const straight = createTrained(spec, normals(0));
        for (let step = 1; step <= savedAfter; step += 1) straight.apply(normals(step));
        const resumed = createTrained(spec, straight.weights);
        // Through JSON, as a checkpoint holds scalars.
        const { slots, scalars } = straight.state();
        resumed.restore({
          slots,
          scalars: JSON.parse(JSON.stringify(scalars)) as Record<string, number>,
        });
        for (let step = savedAfter + 1; step <= 30; step += 1) {
          straight.apply(normals(step));
          resumed.apply(normals(step));
        }
        assert.deepEqual(bitsOf(resumed.weights), bitsOf(straight.weights));
        assert.deepEqual(resumed.state(), straight.state());
      }
    });

    test(`${name}: steps against the gradient without modifying it`, () => {
      const optimizer = createTrained(spec, normals(0));
      const still = createTrained(spec, normals(0));
      for (const each of [optimizer, still]) each.apply(new Float32Array(length));
      const keep =
        spec.kind === 'adamw' ? Math.fround(1 - spec.learningRate * (spec.weightDecay ?? 0.01)) : 1;
      assert.deepEqual(
        optimizer.weights,
        normals(0).map((weight) => weight * keep),
      );
      const gradient = normals(1);
      optimizer.apply(gradient);
      still.apply(new Float32Array(length));
      assert.deepEqual(gradient, normals(1));
      optimizer.weights.forEach((weight, index) =>
        assert.equal(Math.sign(weight - still.weights[index]!), -Math.sign(gradient[index]!)),
      );
    });

    test(`${name}: clipValue clips each element, and a schedule multiplies the rate of its step`, () => {
      const clipValue = 0.5;
      const schedule = { kind: 'step', every: 2, factor: 0.25 } as const;
      const trained = createTrained({ ...spec, clipValue, schedule }, normals(0));
      const byHand = [1, 0.25].map((factor) =>
        createTrained({ ...spec, learningRate: spec.learningRate * factor }, normals(0)),
      );
      for (const [step, optimizer] of [byHand[0]!, byHand[0]!, byHand[1]!].entries()) {
        const clipped = normals(step + 1).map((value) =>
          Math.max(-clipValue, Math.min(clipValue, value)),
        );
        if (step === 2) {
          optimizer.weights.set(trained.weights);
          optimizer.restore(trained.state());
        }
        trained.apply(normals(step + 1), { step });
        optimizer.apply(clipped);
        assert.deepEqual(bitsOf(trained.weights), bitsOf(optimizer.weights), `step ${step}`);
      }
    });

    test(`${name}: a chunked update is bit-identical to a whole one`, () => {
      const [initial, ...gradients] = longRows;
      const parted = createTrained(spec, initial!);
      const whole = createTrained(spec, initial!);
      for (const gradient of gradients) {
        whole.apply(gradient, { scale: 0.5 });
        for (const start of [0, partLength, partLength * 2])
          parted.apply(gradient, { scale: 0.5, start, end: Math.min(long, start + partLength) });
      }
      assert.deepEqual(bitsOf(parted.weights), bitsOf(whole.weights));
      assert.deepEqual(parted.state(), whole.state());
    });

    test(`${name}: the task for threads and GPUs gives the same bits`, () => {
      const [delegated, own] = [createTrained(spec, normals(0)), createTrained(spec, normals(0))];
      for (const step of [0, 1, 2]) {
        const { task, complete } = delegated.begin(delegated.weights, normals(step + 1), { step });
        carryOut(task, 0, length);
        complete();
        own.apply(normals(step + 1), { step });
      }
      assert.deepEqual(bitsOf(delegated.weights), bitsOf(own.weights));
      assert.deepEqual(delegated.state(), own.state());
    });

    test(`${name}: scaling a gradient equals multiplying it in float32 first`, () => {
      const scale = Math.fround(0.3);
      const scaled = createTrained(spec, normals(0));
      const multiplied = createTrained(spec, normals(0));
      for (let step = 1; step <= 3; step += 1) {
        scaled.apply(normals(step), { scale });
        multiplied.apply(normals(step).map((value) => value * scale));
      }
      assert.deepEqual(bitsOf(scaled.weights), bitsOf(multiplied.weights));
      assert.deepEqual(scaled.state(), multiplied.state());
    });

    test(`${name}: copies the initial weights and updates them in place`, () => {
      const initial = normals(0);
      const optimizer = createTrained(spec, initial);
      const { weights } = optimizer;
      for (let step = 1; step <= 100; step += 1) optimizer.apply(normals(step));
      assert.deepEqual(initial, normals(0));
      assert.equal(optimizer.weights, weights);
      assert.equal(weights.length, length);
      assert.notDeepEqual(weights, initial);
    });

    test(`${name}: state is as long as the weights, and float32`, () => {
      const optimizer = createTrained(spec, normals(0));
      optimizer.apply(normals(1));
      const saved = optimizer.state();
      for (const slot of Object.values(saved.slots)) {
        assert.equal(slot.length, length);
        assert.ok(slot.some((value) => value !== 0));
      }
      for (const scalar of Object.values(saved.scalars)) assert.equal(Math.fround(scalar), scalar);
    });

    test(`${name}: rejects a foreign state without changing anything`, () => {
      const optimizer = createTrained(spec, normals(0));
      optimizer.apply(normals(1));
      const own = structuredClone(optimizer.state());
      const strangers: [OptimizerState, RegExp][] = [
        [
          { ...own, slots: { ...own.slots, other: new Float32Array(length) } },
          /it holds the slots .*other/,
        ],
        [{ ...own, scalars: { ...own.scalars, other: 1 } }, /it holds the scalars .*other/],
      ];
      for (const slot of Object.keys(own.slots)) {
        strangers.push([
          { ...own, slots: { ...own.slots, [slot]: new Float32Array(length + 1) } },
          /has 38 elements, expected 37/,
        ]);
      }
      for (const scalar of Object.keys(own.scalars)) {
        strangers.push([{ ...own, scalars: { ...own.scalars, [scalar]: Number.NaN } }, /is NaN/]);
        strangers.push([{ ...own, scalars: { ...own.scalars, [scalar]: 0.1 } }, /not a float32/]);
      }
      for (const [state, pattern] of strangers)
        assert.throws(() => optimizer.restore(state), isResumeInvalid(pattern));
      assert.deepEqual(optimizer.state(), own);
    });

    test(`${name}: rejects a gradient of the wrong length without changing anything`, () => {
      const optimizer = createTrained(spec, normals(0));
      const before = optimizer.state();
      for (const wrong of [0, 1, length - 1, length + 1])
        assert.throws(() => optimizer.apply(new Float32Array(wrong)), /cannot update 37 weights/);
      assert.deepEqual(optimizer.weights, normals(0));
      assert.deepEqual(optimizer.state(), before);
    });

    test(`${name}: --learning-rate replaces the recipe's`, () => {
      const overridden = createTrained(spec, normals(0), 0.03);
      const written = createTrained({ ...spec, learningRate: 0.03 }, normals(0));
      for (const optimizer of [overridden, written]) optimizer.apply(normals(1));
      assert.deepEqual(overridden.weights, written.weights);
      assert.notDeepEqual(overridden.weights, normals(0));
    });
  }

  test('adamw without weight decay is bit-identical to adam', () => {
    const settings = { learningRate: 1e-2, beta1: 0.5 };
    const adam = createTrained({ kind: 'adam', ...settings }, normals(0));
    const adamw = createTrained({ kind: 'adamw', ...settings, weightDecay: 0 }, normals(0));
    for (let step = 1; step <= 30; step += 1)
      for (const each of [adam, adamw]) each.apply(normals(step));
    assert.deepEqual(bitsOf(adamw.weights), bitsOf(adam.weights));
    assert.deepEqual(adamw.state(), adam.state());
  });
});
