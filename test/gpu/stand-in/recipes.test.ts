/**
 * What the built-in recipes ask of a GPU, by TensorFlow's CUDA build on the stand-in: nothing that
 * it refuses, and few copies.
 */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { recipeNames } from '@lockstep/models';
import { bundledFile } from '../../support/bundled-program.ts';
import { launch, temporaryDirectory } from '../../support/harness.ts';
import { isLong, longOnly } from '../../support/form.ts';
import { largeRecipes } from '../../support/numerics.ts';
import type { Exercised } from './exercise.ts';
import { standIn, withoutCuda } from './stand-in.ts';

const program = fileURLToPath(new URL('exercise.ts', import.meta.url));

/**
 * Numbers that a kernel reads back from the GPU, and waits for, by recipe: in a step of four
 * shards, and in a shard of an evaluation. Any other download shows an operation that fell to the
 * CPU. `classifier` moves its images by CropAndResize, which asks whether its indices are valid.
 * Accuracies compare int32, which TensorFlow does on the host.
 */
const readBack: Record<string, { step?: number; evaluation?: number }> = {
  classifier: { step: 8, evaluation: 1 },
  'resnet-classifier': { step: 4, evaluation: 1 },
  gpt: { evaluation: 1 },
  numbers: { evaluation: 1 },
  'small-classifier': { step: 4, evaluation: 1 },
  distilgpt2: { evaluation: 1 },
  gpt2: { evaluation: 1 },
};
/**
 * Recipes without whole numbers among their inputs. Those stay on the host, and each operation that
 * reads some uploads them.
 */
const onlyFloats = ['gan', 'gan-seed', 'dcgan', 'wgan-gp', 'vae'];
/**
 * Recipes whose loss counts only some tokens. On this stand-in every result is zero, that count too,
 * so a replica never finds a shard to check its stages with, and tries again in every round.
 */
const withMaskedLoss = ['music'];

/** Returns a line of JSON for each recipe, with what it asked of the GPU. */
async function countCalls(t: TestContext, recipes: readonly string[]): Promise<string[]> {
  const environment = await standIn(await temporaryDirectory(t));
  const run = launch(
    t,
    [process.execPath, ...(await bundledFile(program)), ...recipes],
    environment,
  );
  assert.equal((await run.exited).code, 0, run.output());
  const lines = run.output().match(/^\{.*/gm)!;
  assert.equal(lines.length, recipes.length);
  return lines;
}

async function exercise(t: TestContext, recipes: readonly string[]) {
  for (const line of await countCalls(t, recipes)) {
    const { name, rounds, gradientBytes, step, replica, evaluations, samples } = JSON.parse(
      line,
    ) as Exercised;
    const extra = { step: 0, evaluation: 0, ...readBack[name.split(':')[0]!] };
    await t.test(name, () => {
      assert.ok(step.launches > 0, line);
      assert.equal(step.downloads, rounds + extra.step, line);
      // Beside each gradient come the losses and metrics of its shards.
      assert.ok(step.downloadedBytes - gradientBytes < 200 * rounds, line);
      // XLA takes the tokens of `gpt`, 4 kB, from where TensorFlow keeps int32.
      assert.ok(step.pageableBytes < (name === 'gpt:xla' ? 5000 : 1000), line);
      if (onlyFloats.includes(name)) assert.equal(step.uploads, rounds, line);
      // A replica downloads only the losses of its four shards.
      if (!withMaskedLoss.includes(name)) {
        assert.ok(replica.downloads <= 4 * rounds + extra.step, line);
        assert.ok(replica.downloadedBytes < 200 * rounds, line);
      }
      for (const { downloads } of evaluations) assert.ok(downloads <= 1 + extra.evaluation, line);
      if (samples !== undefined) assert.equal(samples.downloads, 1, line);
    });
  }
}

/**
 * Between them they have dense layers, convolutions, batch normalization, augmentation and the
 * sampling of images. The test of LoRA has attention and the sampling of text.
 */
const representatives = ['conv-gan', 'dcgan', 'classifier', 'cyclegan'];

test(
  'phases, evaluations and sampling run on the GPU with one download each',
  { skip: withoutCuda },
  (t) =>
    exercise(
      t,
      isLong
        ? recipeNames.filter(
            (name) =>
              !largeRecipes.includes(name) ||
              ['distilgpt2', 'stylegan', 'resnet-classifier'].includes(name),
          )
        : representatives,
    ),
);

test(
  'phases, evaluations and sampling stay on the GPU with XLA in every precision',
  { skip: withoutCuda || longOnly },
  (t) =>
    exercise(t, [
      'gan:xla',
      'dcgan:xla',
      'gan:graph:bf16',
      'dcgan:graph:bf16',
      'gan:graph:float32',
      'gpt:xla',
    ]),
);

test('LoRA fine-tuning stays on the GPU', { skip: withoutCuda }, async (t) => {
  const [line = '', inHalf = ''] = await countCalls(t, ['llama', 'llama:graph:half']);

  await t.test(
    'transfers only the adapter, gradients and tokens per step, and logits per generated token',
    () => {
      const { gradientBytes, step, samples } = JSON.parse(line) as Exercised;
      // The base has 54 kB.
      assert.ok(
        step.uploadedBytes - gradientBytes < 12_000 && step.downloadedBytes - gradientBytes < 200,
        line,
      );
      assert.deepEqual([step.downloads, samples!.downloads], [1, 3], line);
    },
  );

  await t.test('--precision half uses 16-bit products without CPU fallback', () => {
    const { step } = JSON.parse(inHalf) as Exercised;
    assert.ok(
      step.products > 0 && step.products16 === step.products && step.downloads === 1,
      inHalf,
    );
  });
});
