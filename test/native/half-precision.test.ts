/**
 * What each kind of GPU computes for `--precision half`, and what XLA computes, on TensorFlow's
 * CPU: beside the gradient of float32.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { builtInRecipe, describeBase } from '@lockstep/models';
import {
  dataInputsOf,
  mnistArguments,
  type Recipe,
  sampleBlocks,
  sampleBytes,
  silentLogger,
} from '@lockstep/shared';
import { tinyConfig, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import {
  type CompileOptions,
  compilePhase,
  mixedPrecisionOf,
} from '../../packages/tensorflow/src/native/graph/backend.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { isLong } from '../support/form.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn } from '../support/here.ts';
import { relativeDistance } from '../support/numerics.ts';
import { requireBuild } from '../support/tensorflow.ts';

const rows = 2;
const length = 24;

/**
 * Returns the function that computes the gradient of a tiny Llama's adapter. `factor` multiplies
 * the loss.
 */
async function gradients(t: TestContext, settings: object, factor = 1) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const bases = {
    base: await describeBase(await writeTinyLlama(join(folder, 'model')), silentLogger),
  };
  const args = mnistArguments({ lora: true, recompute: 'false', ...settings });
  const data = { ...args.data, tokens: { shape: [length], dtype: 'int32' } } as const;
  const plain = builtInRecipe('llama', { ...args, data, base: { config: tinyConfig } });
  const [phase] = plain.phases;
  const recipe: Recipe = {
    ...plain,
    phases: [
      {
        ...phase!,
        loss: (context) => ({ loss: context.tf.mul(phase!.loss(context).loss, factor) }),
      },
    ],
  };
  const blocks = sampleBlocks(dataInputsOf(recipe, phase!), rows);
  const samples = new Int32Array(sampleBytes(blocks) / 4);
  const valuesAt = (at: number): Record<string, number> => ({
    tokens: (at * at) % 250,
    targets: (7 * at) % 250,
    positions: at % length,
  });
  for (const { input, start, end } of blocks)
    for (let at = 0; at < (end - start) / 4; at += 1)
      samples[start / 4 + at] = valuesAt(at)[input.name] ?? 1;
  const backend = await loadTensorflow();
  return async (options: CompileOptions): Promise<Float32Array> => {
    const run = { seed: 1, batchSize: rows, shardCount: 1, bases };
    const compute = await createCompute({
      backend: { ...backend, compile: (eager) => compilePhase(backend.tf, eager, options) },
      recipe,
      run,
    });
    const weights = Float32Array.from(
      { length: compute.manifests['adapter']!.length },
      (_, index) => 0.05 * Math.sin(index * index),
    );
    compute.setWeights('adapter', 0, weights);
    const { flats } = await compute.gradient({
      phase: 0,
      round: 0,
      shards: [0],
      samples: new Uint8Array(samples.buffer),
    });
    compute.dispose();
    return flats[0]!;
  };
}

describe('half precision', () => {
  test('half is bfloat16 from Ampere on, float16 on a T4 or V100, and float32 before', () => {
    const chosen = [9, 8, 7.5, 7, 6.1].map((capability) => mixedPrecisionOf('half', capability));
    assert.deepEqual(chosen, ['bf16 activations', 'bf16 activations', 'fp16', 'fp16', undefined]);
  });

  for (const settings of [{ bits: 16 }, { bits: 4, recompute: 'true' }])
    test(`a 16-bit or XLA gradient is close to float32: ${JSON.stringify(settings)}`, async (t) => {
      if (!requireBuild(t)) return;
      const gradientOf = await gradients(t, settings);
      const exact = await gradientOf({});
      const bounds: [CompileOptions, least: number, most: number][] = [
        [{ mixed: 'bf16 activations' }, 1e-3, 0.08],
        [{ mixed: 'fp16' }, 1e-5, 0.005],
        [{ xla: true }, 0, 1e-4],
        [{ xla: true, mixed: 'bf16 activations' }, 1e-3, 0.08],
      ];
      for (const [options, least, most] of bounds) {
        // XLA takes long to compile, and test/gpu/stand-in/llama.test.ts has it in float32 on 4 bits.
        if (options.xla && !isLong) continue;
        const distance = relativeDistance(await gradientOf(options), exact);
        t.diagnostic(`${JSON.stringify(options)}: ${distance.toPrecision(2)}`);
        assert.ok(distance >= least && distance < most, `${JSON.stringify(options)}: ${distance}`);
      }
    });

  test('float16 handles gradients far below and above its range', async (t) => {
    if (!requireBuild(t)) return;
    for (const factor of [1e-9, 1e9]) {
      const gradientOf = await gradients(t, {}, factor);
      const distance = relativeDistance(await gradientOf({ mixed: 'fp16' }), await gradientOf({}));
      assert.ok(distance < 0.005, `times ${factor}: ${distance}`);
    }
  });
});
