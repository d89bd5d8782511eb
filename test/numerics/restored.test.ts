/**
 * The `vae` recipe's SSIM, which says how like restored images are to the originals, is that of
 * scikit-image.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import test from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import type { Recipe } from '@lockstep/shared';
import { wasm } from '../support/numerics.ts';

test('the SSIM of restored images matches scikit-image', async () => {
  const { ssimOfRestored } = JSON.parse(
    await readFile(new URL('../fixtures/scores.json', import.meta.url), 'utf8'),
  ) as {
    ssimOfRestored: number;
  };
  const { tf } = await wasm();
  const index = Array.from({ length: 2 * 784 }, (_, at) => at);
  const shape = [2, 784] as const;
  const real = tf.tensor2d(
    index.map((at) => (at % 97) / 97),
    [...shape],
  );
  const restored = index.map((at) => ((at % 97) + (at % 31) + 1) / 128);
  const logits = tf.tensor2d(
    restored.map((value) => Math.log(value / (1 - value))),
    [...shape],
  );
  const code = tf.zeros([2, 20]);
  // Only what the decoder gives back matters here.
  const networks = { encoder: () => [code, code], decoder: () => logits } as never;
  const [{ metrics }] = builtInRecipe('vae').evaluations as [
    NonNullable<Recipe['evaluations']>[number],
  ];
  const ssim = metrics({ tf, networks, real, noise: code } as never)['ssim']!.dataSync()[0]!;
  assert.ok(Math.abs(ssim - ssimOfRestored) < 1e-5, `${ssim}, expected ${ssimOfRestored}`);
});
