/**
 * The built-in models for MNIST keep their numbers, on small images that are not square.
 * test/numerics/built-in-recipes.test.ts has all recipes at their usual size, and says what to do if
 * one is meant to change.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { builtInRecipe, loadRecipe } from '@lockstep/models';
import { mnistArguments, sha256 } from '@lockstep/shared';
import { readyCompute } from '../support/numerics.ts';

const image = { shape: [8, 12, 1], range: [0, 1] } as const;

/** The beginning of each recipe's fingerprint. */
const stored = {
  'conv-gan': 'a5a9a569bb188efc',
  'dense-gan': '5266bef0a053b0d3',
  gan: '42541dacd5d8e7a8',
  dcgan: 'd35bd7f683ef3e58',
  'wgan-gp': '76880f5f7c8ab7a0',
  'conditional-gan': 'dba813d95088ecc0',
  digits: 'e0b8f40491deda54',
  aae: 'f590dcb0d502052c',
  vae: '087df51ef4a0b29e',
};

/** A hash of the settings of training, which no fingerprint covers. */
const storedSettings = {
  digits: '2fe86d92',
  aae: '7684df56',
  vae: '92ad7025',
  gan: '1048d93c',
  'gan-seed': '67acdd53',
  dcgan: 'f6ea8bb1',
  'wgan-gp': '351398ed',
  'conditional-gan': 'dc832738',
  'dense-gan': 'd2d0b0d4',
  'conv-gan': 'b56a3dc4',
  stylegan: '6093910a',
  pix2pix: 'b972b947',
  cyclegan: 'e0cafc56',
  classifier: '0090fd78',
  'small-classifier': 'b8073506',
  'resnet-classifier': 'd1766cb8',
  diffusion: 'bbcd2302',
  flow: '7c655b51',
  pictures: '6dfced14',
  points: '4b4cc420',
  numbers: '5c6bac55',
  table: '19eef205',
  gpt: 'd00b5fed',
  distilgpt2: '4bf837d6',
  gpt2: '4bf837d6',
  llama: 'c7f3f451',
  dpo: '27bd3789',
  music: '5dd3df1c',
  sound: 'a24bc1ce',
  video: '917e19a4',
};

async function open(t: TestContext, name: string) {
  const { recipe } = await loadRecipe(name, (settings) => {
    const usual = mnistArguments(settings);
    return { ...usual, data: { ...usual.data, image }, real: image };
  });
  const compute = await readyCompute({ ...recipe, gridRows: 1 }, 2, 1);
  t.after(compute.dispose);
  return compute;
}

describe('built-in recipes on wasm', { concurrency: false }, () => {
  for (const [name, wanted] of Object.entries(stored))
    test(`${name} keeps its losses, gradients and images`, async (t) => {
      const compute = await open(t, name);
      assert.equal((await compute.fingerprint()).slice(0, 16), wanted);
    });

  test('all keep their batch sizes, lengths of training and optimizers', () => {
    const settings = Object.keys(storedSettings).map((name) => {
      const { batchSize, epochs, onGpu, optimizers } = builtInRecipe(name);
      return [name, sha256(JSON.stringify([batchSize, epochs, onGpu, optimizers])).slice(0, 8)];
    });
    assert.deepEqual(Object.fromEntries(settings), storedSettings);
  });

  test('conv-gan keeps its images with --mix', async (t) => {
    const compute = await open(t, 'conv-gan');
    const styling = { truncation: 1, arrangement: { kind: 'mix', sources: 2 } } as const;
    const images = await compute.generate({ count: 9, styling });
    assert.equal(sha256(images.join()).slice(0, 16), '872fc22d542677ea');
  });
});
