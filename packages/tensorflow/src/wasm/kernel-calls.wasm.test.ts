/**
 * Recorded phases on wasm: the bits of eager execution, what cannot be recorded runs eagerly, and
 * nothing is left behind.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tensor } from '@lockstep/shared';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';
import type { PhaseFunction, PhaseInputs } from '../backend/backend.ts';
import { heapBytes, normal } from '../backend/testing/evaluate.ts';
import { loadWasm } from './wasm.ts';

const backend = await loadWasm();
const { tf } = backend;

type Loss = (weights: readonly Tensor[], inputs: PhaseInputs['inputs']) => Tensor;

/** The gradient of `loss` for all weights of one network. */
const phaseOf =
  (loss: Loss): PhaseFunction =>
  ({ weights, inputs }) => {
    const { value, grads } = tf.valueAndGrads((...parameters: Tensor[]) =>
      loss(parameters, inputs),
    )([...weights['network']!]);
    const gradient = tf.concat(grads.map((each) => each.reshape([-1])));
    return {
      gradient,
      loss: value,
      metrics: { first: value, parameter: weights['network']![0]!.max() },
    };
  };

/** New numbers for each round. */
function run(phase: PhaseFunction, round: number, rows = 6): number[] {
  return tf.tidy(() => {
    const network = [normal(tf, [5, 4], 10 * round), normal(tf, [4], 10 * round + 1)];
    const label = tf.tensor1d(
      Array.from({ length: rows }, (_, index) => (index * (round + 1)) % 4),
      'int32',
    );
    const { gradient, loss, metrics } = phase({
      weights: { network },
      inputs: { x: normal(tf, [rows, 5], 10 * round + 2), label },
    });
    return [gradient, loss, ...Object.values(metrics)].flatMap((tensor) => [...tensor.dataSync()]);
  });
}

const logits: Loss = ([kernel, bias], { x }) => tf.add(tf.matMul(x!, kernel!), bias!);
const losses: Readonly<Record<string, Loss>> = {
  'a classifier': (weights, inputs) =>
    tf.losses.softmaxCrossEntropy(tf.oneHot(inputs['label']!, 4), logits(weights, inputs)),
  'one embedding, cut and joined again': ([kernel, bias], { label }) => {
    const [left, right] = tf.split(tf.gather(kernel!, label!), 2, 1);
    return tf.mean(tf.square(tf.sub(tf.concat([right!, left!], 1), bias!)));
  },
  'a penalty on a gradient': (weights, inputs) => {
    const score = (x: Tensor): Tensor => tf.sum(tf.softplus(logits(weights, { x })));
    return tf.mean(tf.square(tf.grad(score)(inputs['x']!)));
  },
};

describe('replayed kernel calls', () => {
  for (const [name, loss] of Object.entries(losses))
    test(`${name}: replay is bit-identical to eager execution for new values and shapes`, () => {
      const eager = phaseOf(loss);
      let calls = 0;
      const compiled = backend.compile((inputs) => ((calls += 1), eager(inputs)));
      for (const [round, rows] of [6, 6, 3, 6, 3].entries())
        assert.deepEqual(run(compiled, round, rows), run(eager, round, rows));
      assert.equal(calls, 4, 'two recordings for each shape');
      compiled.close!();
    });

  test('runs a loss eagerly if it reads tensors, uses randomness or branches', () => {
    let calls = 0;
    const cases: Readonly<Record<string, () => Loss>> = {
      'reads a value': () => (weights, inputs) =>
        tf.mean(
          inputs['x']!.dataSync()[0]! > 0
            ? tf.sin(logits(weights, inputs))
            : tf.cos(logits(weights, inputs)),
        ),
      'reads what it has computed': () => (weights, inputs) => {
        const found = logits(weights, inputs);
        return tf.mean(tf.mul(found, tf.max(found).arraySync() as number));
      },
      'has a number of its own': () => {
        calls = 0;
        return (weights, inputs) => tf.mean(tf.mul(logits(weights, inputs), (calls += 1)));
      },
      'goes its own way': () => {
        calls = 0;
        return (weights, inputs) =>
          tf.mean(
            (calls += 1) % 2 === 0 ? tf.sin(logits(weights, inputs)) : logits(weights, inputs),
          );
      },
    };
    for (const [name, make] of Object.entries(cases)) {
      const compiled = backend.compile(phaseOf(make()));
      run(compiled, 0);
      const callsBefore = calls;
      const found = [1, 2, 3, 4].map((round) => run(compiled, round));
      const eager = phaseOf(make());
      calls = callsBefore;
      assert.deepEqual(
        found,
        [1, 2, 3, 4].map((round) => run(eager, round)),
        name,
      );
    }
  });

  test("propagates a phase's error without leaks, before and after recording", () => {
    const phase = backend.compile(
      phaseOf(([kernel, bias], { label }) => tf.mean(tf.add(tf.gather(kernel!, label!), bias!))),
    );
    const given = (row: number): PhaseInputs => ({
      weights: { network: [tf.ones([2, 4]), tf.ones([4])] },
      inputs: { label: tf.tensor1d([0, row], 'int32') },
    });
    const tensors = tf.memory().numTensors;
    assert.throws(() => tf.tidy(() => void phase(given(7))), /index value 7 is not in \[0, 1\]/);
    const again = backend.compile(
      phaseOf(([kernel, bias], { label }) => tf.mean(tf.add(tf.gather(kernel!, label!), bias!))),
    );
    tf.tidy(() => void again(given(1)));
    const ids = (tf.backend() as BackendWasm).numDataIds();
    assert.throws(() => tf.tidy(() => void again(given(7))), /index value 7 is not in \[0, 1\]/);
    assert.deepEqual(
      [tf.memory().numTensors, (tf.backend() as BackendWasm).numDataIds()],
      [tensors, ids],
    );
  });

  test('leaks no memory across shapes, and frees constants with the phase', () => {
    const ids = () => (tf.backend() as BackendWasm).numDataIds();
    const before = [tf.memory().numTensors, ids()];
    const phase = backend.compile(phaseOf(losses['a classifier']!));
    for (let round = 0; round < 20; round += 1) run(phase, round, 1 + (round % 7));
    const held = ids();
    const bytes = heapBytes(tf);
    for (let round = 0; round < 50; round += 1) run(phase, round, 1 + (round % 7));
    assert.deepEqual([ids(), heapBytes(tf)], [held, bytes]);
    phase.close!();
    assert.deepEqual([tf.memory().numTensors, ids()], before);
  });
});
