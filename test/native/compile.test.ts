/**
 * Compiled phases on the real addon: the same bits as eager ones, refusals of what a graph would
 * fix, and nothing left behind.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Tensor4D } from '@tensorflow/tfjs';
import { builtInRecipe } from '@lockstep/models';
import type { Recipe, Tensor, Tf } from '@lockstep/shared';
import { initialFlat, inputRows, LockstepError } from '@lockstep/shared';
import type { PhaseFunction, PhaseInputs } from '../../packages/tensorflow/src/backend/backend.ts';
import {
  compilePhase,
  tfjsNodeBackend,
} from '../../packages/tensorflow/src/native/graph/backend.ts';
import { counted, labels, logits } from '../../packages/tensorflow/src/backend/testing/bools.ts';
import { nodeBackendOf } from '../../packages/tensorflow/src/native/graph/tfjs-node.ts';
import { hasOp, requireXla } from '../../packages/tensorflow/src/native/graph/xla.ts';
import type { RecipeRunner } from '../../packages/worker/src/compute/recipe/recipe-runner.ts';
import { createRecipeRunner } from '../../packages/worker/src/compute/recipe/recipe-runner.ts';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { limitToAvx2, loadNative } from '../support/tensorflow.ts';
import { longOnly } from '../support/form.ts';

limitToAvx2();

interface NativeCounts {
  getNumOfTensors(): number;
  getNumOfSavedModels(): number;
}

const addonOf = (tf: Tf): NativeCounts =>
  (tf.backend() as unknown as { binding: NativeCounts }).binding;

const smallBatchOf = (name: string): Recipe => ({ ...builtInRecipe(name), batchSize: 34 });

function rowsFor(
  recipe: Recipe,
  inputs: readonly string[],
  count: number,
  round: number,
): Record<string, Float32Array> {
  const pixels = recipe.real!.shape.reduce((product, size) => product * size, 1);
  const all: Record<string, Float32Array> = {
    real: Float32Array.from({ length: count * pixels }, (_, index) =>
      Math.sin(index * (round + 1)),
    ),
    z: inputRows(recipe.inputs['z']!, 7, 3, round, 0, count),
  };
  return Object.fromEntries(inputs.map((input) => [input, all[input]!]));
}

/**
 * A training phase of one network that is computed eagerly: the gradient of `loss` for all weights.
 */
function phaseOf(
  tf: Tf,
  loss: (weights: readonly Tensor[], inputs: PhaseInputs['inputs']) => Tensor,
): PhaseFunction {
  return ({ weights, inputs }) => {
    const tensors = [...weights['network']!];
    const { value, grads } = tf.valueAndGrads((...parameters: Tensor[]) =>
      loss(parameters, inputs),
    )(tensors);
    return {
      gradient: tf.concat(grads.map((gradient) => gradient.reshape([-1]))),
      loss: value,
      metrics: {},
    };
  };
}

function runPhase(tf: Tf, phase: PhaseFunction, inputs: PhaseInputs): Float32Array {
  return tf.tidy(() => {
    const { gradient, loss } = phase(inputs);
    return Float32Array.of(...gradient.dataSync(), ...loss.dataSync());
  });
}

function assertClose(found: Float32Array, wanted: Float32Array, tolerance = 1e-6): void {
  const norm = (values: Float32Array): number =>
    Math.sqrt(values.reduce((sum, value) => sum + value * value, 0));
  assert.equal(found.length, wanted.length);
  assert.ok(norm(wanted) > 0);
  const difference = norm(found.map((value, index) => value - wanted[index]!));
  assert.ok(
    difference <= tolerance * norm(wanted),
    `the difference's norm is ${difference} of ${norm(wanted)}`,
  );
}

const losses: Record<string, (tf: Tf) => Parameters<typeof phaseOf>[1]> = {
  'convolutions, upsampling and pooling':
    (tf) =>
    ([filter, transposed], { x }) => {
      const image = x!.as4D(5, 6, 6, 1);
      const hidden = tf.leakyRelu<Tensor4D>(
        tf.conv2d(image, filter!.as4D(3, 3, 1, 4), 2, 'same'),
        0.2,
      );
      const larger = tf.conv2dTranspose<Tensor4D>(
        hidden,
        transposed!.as4D(3, 3, 1, 4),
        image.shape,
        2,
        'same',
      );
      const pooled = tf.avgPool(
        tf.image.resizeNearestNeighbor<Tensor4D>(larger, [12, 12]),
        2,
        2,
        'valid',
      );
      return tf.mean(tf.square(tf.sub(tf.tanh(pooled), image)));
    },
  'normalisation, softmax and a logarithm':
    (tf) =>
    ([weights], { x }) => {
      const features = tf.matMul(x!.as2D(20, 9), weights!.as2D(9, 4));
      const { mean, variance } = tf.moments(features, 0);
      const normal = tf.div(tf.sub(features, mean), tf.sqrt(tf.add(variance, 1e-3)));
      const leaky = tf.sub(tf.relu(normal), tf.mul(0.1, tf.relu(tf.neg(normal))));
      return tf.neg(tf.mean(tf.log(tf.add(tf.softmax(leaky), 1e-6))));
    },
  'a gradient penalty, which needs second derivatives':
    (tf) =>
    ([weights], { x }) => {
      const score = (input: Tensor): Tensor =>
        tf.sum(tf.softplus(tf.matMul(input.as2D(20, 9), weights!.as2D(9, 4))));
      const slopes = tf.grad(score)(x!.as2D(20, 9));
      return tf.mean(tf.square(tf.sub(tf.sqrt(tf.add(tf.sum(tf.square(slopes), 1), 1e-8)), 1)));
    },
};

describe('graph compilation', () => {
  for (const recipeName of ['gan-seed', 'gan']) {
    test(`${recipeName}: compiled equals eager bit for bit`, async (context) => {
      const tf = await loadNative(context);
      if (!tf) return;
      const recipe = smallBatchOf(recipeName);
      const networks = await buildNetworks(tf, recipe);
      const runnerWith = (compile: (eager: PhaseFunction) => PhaseFunction): RecipeRunner =>
        createRecipeRunner(
          { name: 'tensorflow', device: '', tf, compile },
          recipe,
          networks,
          recipe.batchSize,
        );
      const eager = runnerWith((phase) => phase);
      const compiled = runnerWith((phase) => compilePhase(tf, phase));
      for (const round of [0, 1, 2]) {
        const weights = Object.fromEntries(
          Object.entries(networks).map(([name, network]) => [
            name,
            network.split(initialFlat(network.manifest, round, 1)),
          ]),
        );
        for (const [index, phase] of recipe.phases.entries()) {
          for (const count of [9, 8]) {
            const rows = rowsFor(recipe, phase.inputs, count, round);
            const wanted = await eager.gradient(index, count, weights, rows, assert.fail);
            const found = await compiled.gradient(index, count, weights, rows, assert.fail);
            assert.ok(wanted.flat.some((value) => value !== 0));
            assert.deepEqual(Buffer.from(found.flat.buffer), Buffer.from(wanted.flat.buffer));
            assert.deepEqual(
              { loss: found.loss, metrics: found.metrics },
              { loss: wanted.loss, metrics: wanted.metrics },
            );
          }
        }
        for (const tensor of Object.values(weights).flat()) tensor.dispose();
      }
    });
  }

  test('a gradient read in parts equals the joined one, in the given buffer, without leaks', async (context) => {
    const tf = await loadNative(context);
    if (!tf) return;
    const recipe = smallBatchOf('gan');
    const networks = await buildNetworks(tf, recipe);
    const backend = tfjsNodeBackend('tensorflow', '', tf);
    if (backend.readerOf === undefined) return context.skip("tfjs-node's own addon");
    const partCounts = new Set<number>();
    let partCount = 0;
    const counting: typeof backend.readerOf = (part) => {
      partCount += 1;
      return backend.readerOf!(part);
    };
    const joined = createRecipeRunner(
      { ...backend, readerOf: undefined },
      recipe,
      networks,
      recipe.batchSize,
    );
    const weights = Object.fromEntries(
      Object.entries(networks).map(([name, network]) => [
        name,
        network.split(initialFlat(network.manifest, 4, 1)),
      ]),
    );
    for (const compile of [backend.compile, (eager: PhaseFunction) => eager]) {
      const inParts = createRecipeRunner(
        { ...backend, compile, readerOf: counting },
        recipe,
        networks,
        recipe.batchSize,
      );
      for (const [index, phase] of recipe.phases.entries()) {
        const rows = rowsFor(recipe, phase.inputs, 9, 2);
        const wanted = await joined.gradient(index, 9, weights, rows, assert.fail);
        assert.deepEqual(await inParts.gradient(index, 9, weights, rows, assert.fail), wanted);
        const numTensors: number = tf.memory().numTensors;
        const memory = new Float32Array(wanted.flat.length + 2).fill(7);
        partCount = 0;
        const found = await inParts.gradient(index, 9, weights, rows, assert.fail, (length) =>
          memory.subarray(1, 1 + length),
        );
        partCounts.add(partCount);
        assert.deepEqual(found, wanted);
        assert.deepEqual(
          [found.flat.buffer === memory.buffer, memory[0], memory.at(-1)],
          [true, 7, 7],
        );
        assert.equal(tf.memory().numTensors, numTensors);
      }
      inParts.dispose();
    }
    assert.deepEqual([...partCounts], [8]);
    joined.dispose();
    for (const tensor of Object.values(weights).flat()) tensor.dispose();
  });

  test('gan with XLA is deterministic and within 1e-6 of eager', async (context) => {
    const tf = await loadNative(context);
    if (!tf) return;
    const recipe = smallBatchOf('gan');
    const networks = await buildNetworks(tf, recipe);
    const runnerWith = (compile: (eager: PhaseFunction) => PhaseFunction): RecipeRunner =>
      createRecipeRunner(
        { name: 'tensorflow', device: '', tf, compile },
        recipe,
        networks,
        recipe.batchSize,
      );
    const eager = runnerWith((phase) => phase);
    const [xla, again] = [0, 1].map(() =>
      runnerWith((phase) => compilePhase(tf, phase, { xla: true })),
    );
    const weights = Object.fromEntries(
      Object.entries(networks).map(([name, network]) => [
        name,
        network.split(initialFlat(network.manifest, 4, 1)),
      ]),
    );
    for (const [index, phase] of recipe.phases.entries()) {
      const rows = rowsFor(recipe, phase.inputs, 9, 2);
      const run = (runner: RecipeRunner): ReturnType<RecipeRunner['gradient']> =>
        runner.gradient(index, 9, weights, rows, assert.fail);
      const wanted = await run(eager);
      const found = await run(xla!);
      const repeated = await run(again!);
      assertClose(found.flat, wanted.flat);
      assertClose(Float32Array.of(found.loss), Float32Array.of(wanted.loss));
      // If these were equal, TensorFlow would have left XLA out.
      assert.notDeepEqual(Buffer.from(found.flat.buffer), Buffer.from(wanted.flat.buffer));
      assert.deepEqual(repeated, found);
    }
    for (const tensor of Object.values(weights).flat()) tensor.dispose();
  });

  test('detects XLA support without running a graph', async (context) => {
    const tf = await loadNative(context);
    if (!tf) return;
    requireXla(tf);
    assert.equal(hasOp(nodeBackendOf(tf), 'NoSuchOperation'), false);
  });

  for (const [name, make] of Object.entries(losses)) {
    for (const xla of [false, true])
      test(`${name}: compiled${xla ? ' by XLA' : ''} equals eager within 1e-6 of the norm`, async (context) => {
        const tf = await loadNative(context);
        if (!tf) return;
        const eager = phaseOf(tf, make(tf));
        const compiled = compilePhase(tf, eager, { xla });
        const values = (length: number, start: number): Float32Array =>
          Float32Array.from({ length }, (_, index) => Math.sin(start + 2.7 * index));
        const used = name.startsWith('convolutions') ? 2 : 1;
        for (const round of [0, 1]) {
          tf.tidy(() => {
            const weights = [
              tf.tensor(values(36, round), [3, 3, 1, 4]),
              tf.tensor(values(36, 5 + round), [3, 3, 1, 4]),
            ].slice(0, used);
            const inputs = {
              weights: { network: weights },
              inputs: { x: tf.tensor(values(5 * 36, 9 + round), [5, 36]) },
            };
            assertClose(runPhase(tf, compiled, inputs), runPhase(tf, eager, inputs));
          });
        }
      });
  }

  test('rejects randomness, state, control flow and reading tensor values', async (context) => {
    const tf = await loadNative(context);
    if (!tf) return;
    let calls = 0;
    const cases: [string, RegExp, Parameters<typeof phaseOf>[1]][] = [
      [
        'numerics-mismatch',
        /changes from call to call/,
        ([w], { x }) => tf.mean(tf.mul(tf.add(w!, tf.randomNormal([3])), x!)),
      ],
      [
        'numerics-mismatch',
        /changes from call to call/,
        ([w], { x }) => tf.mean(tf.mul(tf.mul(w!, calls++), x!)),
      ],
      [
        'recipe-invalid',
        /same operations every time/,
        ([w], { x }) => tf.mean(tf.mul(calls++ % 2 ? tf.sin(w!) : tf.cos(w!), x!)),
      ],
      [
        'recipe-invalid',
        /reads a tensor's value/,
        ([w], { x }) => tf.mean(tf.mul(x!.dataSync()[0]! > 0 ? tf.sin(w!) : w!, x!)),
      ],
      [
        'recipe-invalid',
        /reads a tensor's value/,
        ([w], { x }) => (void x!.data(), tf.mean(tf.mul(w!, x!))),
      ],
    ];
    const before = tf.memory().numTensors;
    for (const [code, sentence, loss] of cases) {
      const phase = compilePhase(tf, phaseOf(tf, loss));
      tf.tidy(() => {
        const inputs = {
          weights: { network: [tf.tensor([1, 2, 3])] },
          inputs: { x: tf.tensor([4, 5, 6]) },
        };
        assert.throws(
          () => phase(inputs),
          (error) =>
            error instanceof LockstepError &&
            error.code === code &&
            sentence.test(error.message) &&
            !error.message.includes('\n'),
        );
      });
    }
    assert.equal(tf.memory().numTensors, before);
  });

  test('bounds the session cache and rebuilds evicted sessions without leaks', async (context) => {
    const tf = await loadNative(context);
    if (!tf) return;
    const temporary = mkdtempSync(join(tmpdir(), 'lockstep-compile-test-'));
    context.after(() => rmSync(temporary, { recursive: true }));
    process.env['TMPDIR'] = temporary;
    const phase = compilePhase(
      tf,
      phaseOf(tf, ([w], { x }) => tf.mean(tf.mul(w!, x!))),
    );
    const weight = tf.tensor([1, 2, 3]);
    const gradientOf = (rows: number): number => {
      return tf.tidy(
        () =>
          runPhase(tf, phase, {
            weights: { network: [weight] },
            inputs: { x: tf.mul(tf.ones([rows, 3]), rows) },
          })[0]!,
      );
    };
    const sessionsBefore = addonOf(tf).getNumOfSavedModels();
    gradientOf(1);
    const tensors = tf.memory().numTensors;
    const native = addonOf(tf).getNumOfTensors();
    for (let call = 0; call < 200; call += 1) {
      const rows = call < 100 ? 1 : 1 + (call % 7);
      assert.ok(Math.abs(gradientOf(rows) - rows / 3) < 1e-6);
    }
    assert.equal(addonOf(tf).getNumOfSavedModels() - sessionsBefore, 4);
    assert.deepEqual([tf.memory().numTensors, addonOf(tf).getNumOfTensors()], [tensors, native]);
    assert.deepEqual(readdirSync(temporary), []);
    weight.dispose();
  });

  test('20,000 calls with new inputs leak no memory', { skip: longOnly }, async (context) => {
    const tf = await loadNative(context);
    if (!tf) return;
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    const phase = compilePhase(
      tf,
      phaseOf(tf, ([w], { x }) => tf.mean(tf.softplus(tf.matMul(x!.as2D(16, 8), w!.as2D(8, 8))))),
    );
    const values = (length: number, value: number): Float32Array =>
      Float32Array.from({ length }, () => value);
    const residentMegabytes: number[] = [];
    for (let call = 0; call < 20_000; call += 1) {
      tf.tidy(() => {
        const weight = tf.tensor(values(64, 0.1), [8, 8]);
        runPhase(tf, phase, {
          weights: { network: [weight] },
          inputs: { x: tf.tensor(values(128, call % 7), [16, 8]) },
        });
      });
      if (call % 200 !== 0) continue;
      collect();
      await setImmediate(); // lets finalizers run
      residentMegabytes.push(process.memoryUsage.rss() / 1e6);
    }
    const middleOf = (third: number): number => {
      const size = Math.floor(residentMegabytes.length / 3);
      return residentMegabytes
        .slice(third * size, (third + 1) * size)
        .toSorted((left, right) => left - right)[size >> 1]!;
    };
    assert.ok(
      middleOf(2) <= middleOf(1) + 5,
      `megabytes: ${residentMegabytes.map((value) => value.toFixed(0)).join(' ')}`,
    );
  });

  test('metrics on booleans and integers match eager execution', async (context) => {
    const tf = await loadNative(context);
    if (!tf) return;
    const label = tf.tensor1d(labels, 'int32');
    for (const [name, { compute, expected }] of Object.entries(counted)) {
      const eager: PhaseFunction = ({ weights, inputs }) => {
        const [weight] = weights['network']!;
        return {
          gradient: tf.mul(weight!, 2),
          loss: tf.sum(weight!),
          metrics: { found: compute(tf, inputs['logits']!, inputs['label']!) },
        };
      };
      for (const phase of [eager, compilePhase(tf, eager)])
        tf.tidy(() => {
          const inputs = { logits: tf.tensor2d(logits), label };
          const { metrics } = phase({ weights: { network: [tf.tensor([1, 2])] }, inputs });
          assert.deepEqual([...metrics['found']!.dataSync()], expected, name);
        });
    }
    label.dispose();
  });
});
