/**
 * `--precision` on the real TensorFlow: how far bfloat16 moves gradients, with equal bits for any
 * workers; and that TF32 can be switched.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import {
  dataInputsOf,
  type Precision,
  type RunSettings,
  sampleBlocks,
  sampleBytes,
} from '@lockstep/shared';
import { trainHere } from '../support/here.ts';
import { backendFor } from '../../packages/tensorflow/src/backend/execution.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { allowTf32 } from '../../packages/tensorflow/src/cuda/tf32.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import type { Compute } from '../../packages/worker/src/compute/compute-interface.ts';
import type { GradientAnswer } from '../../packages/worker/src/compute/gradient-job.ts';
import { isLong } from '../support/form.ts';
import { busyWeights, randomPixels, relativeDistance } from '../support/numerics.ts';
import { requireBuild } from '../support/tensorflow.ts';
import { fewDigits } from '../support/few-digits.ts';

const run = { seed: 5, batchSize: 12, shardCount: 3 };

describe('reduced precision', () => {
  for (const name of isLong ? ['gan', 'vae', 'classifier'] : ['classifier']) {
    test(`${name}: bfloat16 gradients are deterministic and within 10% of float32`, async (t) => {
      if (!requireBuild(t)) return;
      const backend = await loadTensorflow();
      const recipe = builtInRecipe(name);
      const ready = async (
        precision: Precision,
        execution: RunSettings['execution'] = 'graph',
      ): Promise<Compute> => {
        const compute = await createCompute({
          backend: backendFor({ execution, precision }, backend),
          recipe,
          run,
        });
        Object.entries(compute.manifests).forEach(([network, manifest], index) =>
          compute.setWeights(network, 0, busyWeights(manifest, index)),
        );
        return compute;
      };
      const exact = await ready('float32');
      const tf32 = await ready('tf32');
      const rounded = await ready('bf16');
      const again = await ready('bf16');
      for (const [phase, each] of recipe.phases.entries()) {
        const samples = randomPixels(
          sampleBytes(sampleBlocks(dataInputsOf(recipe, each), run.batchSize)),
        );
        const gradientOf = (compute: Compute): Promise<GradientAnswer> =>
          compute.gradient({ phase, round: 3, shards: [0, 1, 2], samples });
        const wanted = await gradientOf(exact);
        assert.deepEqual((await gradientOf(tf32)).flats, wanted.flats);
        const found = await gradientOf(rounded);
        assert.deepEqual((await gradientOf(again)).flats, found.flats);
        const distance = relativeDistance(found.flats[0]!, wanted.flats[0]!);
        t.diagnostic(`${name}, ${each.name}: relative error ${(100 * distance).toFixed(2)} %`);
        assert.ok(distance > 1e-5 && distance < 0.1, `${each.name}: ${distance}`);
      }
      for (const compute of [exact, tf32, rounded, again]) compute.dispose();
    });
  }

  test('TF32 can be switched while TensorFlow is loaded', async (t) => {
    if (!requireBuild(t)) return;
    await loadTensorflow();
    allowTf32(false);
    allowTf32(true);
  });

  test('a bfloat16 run is independent of the worker count and keeps its precision', async (t) => {
    if (!requireBuild(t)) return;
    const common = [...fewDigits, '--recipe', 'classifier', '--batch-size', '32', '--steps', '4'];
    const weightsOf = async (...args: string[]): Promise<unknown> => {
      const training = await trainHere(t, {
        args: [...common, ...args],
        backendOf: loadTensorflow,
      });
      return (await training.completed()).weightsSha256;
    };
    const alone = await weightsOf('--workers', '1', '--precision', 'bf16');
    assert.deepEqual(await weightsOf('--workers', '2', '--precision', 'bf16'), alone);
    assert.notDeepEqual(await weightsOf('--workers', '1'), alone);
  });
});
