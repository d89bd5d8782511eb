/** A trained network with a random matrix answers as in training wherever it is loaded, or is refused. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { loadModel, loadTensorFlow } from '@lockstep/coordinator';
import { loadRecipe, recipeModules } from '@lockstep/models/core';
import type { LayersModel, Recipe, Tensor } from '@lockstep/shared';
import { recipeOf } from '../../packages/outputs/src/export/page/recipe.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { trainBare, trainHere } from '../support/here.ts';

const tf = await loadTensorFlow({ backend: 'wasm' });

const sourceOf = (fields: string, matrix: string, top = ''): string => `${top}
export default {
  name: 'mine', batchSize: 4, epochs: 1,
  data: { x: { shape: [], dtype: 'float32' }, y: { shape: [], dtype: 'float32' } },
  networks: { net(tf) {
    class Fourier extends tf.layers.Layer {
      static className = 'Fourier';
      ${fields}
      computeOutputShape([batch]) { return [batch, 4]; }
      call(inputs) { return tf.sin(tf.matMul([inputs].flat()[0], ${matrix})); }
    }
    const out = tf.layers.dense({ name: 'out', units: 1, kernelInitializer: 'ones' });
    return tf.sequential({ layers: [new Fourier({ name: 'waves', inputShape: [1] }), out] });
  } },
  phases: [{ loss: ({ networks, x, y }) => networks.net(x.expandDims(1)).squeeze([1]).sub(y).square().mean() }],
  optimizers: { net: { kind: 'sgd', learningRate: 0.1 } },
};`;

async function write(t: TestContext, source: string) {
  const folder = await temporaryDirectory(t);
  const [file, data] = [join(folder, 'mine.mjs'), join(folder, 'wave.csv')];
  await writeFile(file, source);
  await writeFile(
    data,
    `x,y\n${[1, 2, 3, 4, 5, 6, 7, 8].map((x) => `${x / 10},${x / 7}\n`).join('')}`,
  );
  return {
    folder,
    file,
    args: ['--recipe', file, '--data', data, '--shards', '1', '--steps', '2'],
  };
}

/** Loads a run's network as a user does, with a plain import of the recipe. */
async function load(file: string, directory: string): Promise<LayersModel> {
  const { networks } = (await import(pathToFileURL(file).href)).default as Recipe;
  return loadModel(tf, join(directory, 'model/net'), networks['net']);
}

const answerOf = (model: LayersModel): unknown =>
  (model.predict(tf.ones([1, 1])) as Tensor).arraySync();

describe('a layer with a random matrix', () => {
  const frozen = (more: string): string =>
    `build() { this.fixed = this.addWeight('fixed', [1, 4], 'float32', tf.initializers.randomNormal({ stddev: 1 }), null, false); ${more} }`;
  const drawn = sourceOf('fixed = tf.randomNormal([1, 4]);', 'this.fixed');

  for (const [what, source] of [
    ['a frozen weight', sourceOf(frozen(''), 'this.fixed.read()')],
    [
      'a frozen weight that it draws itself',
      sourceOf(frozen('this.fixed.write(tf.randomNormal([1, 4]));'), 'this.fixed.read()'),
    ],
    ['a seeded tensor', drawn.replace('[1, 4])', "[1, 4], 0, 1, 'float32', 7)")],
  ] as const)
    test(`as ${what} trains, and answers alike in each load`, async (t) => {
      const { file, args } = await write(t, source);
      const { directory } = await trainHere(t, { args });
      assert.deepEqual(
        answerOf(await load(file, directory)),
        answerOf(await load(file, directory)),
      );
    });

  test('that is no weight is refused by loadModel', async (t) => {
    const { file, args } = await write(t, drawn);
    // Without the workers' checks, as a release that lacked the rule has trained it.
    const { directory } = await trainBare(t, { args });
    await assert.rejects(load(file, directory), {
      code: 'init-invalid',
      message: /draws random numbers that its layers use.*networks\.js.*frozen weight/,
    });
  });

  for (const [where, source] of [
    ["the network's function", drawn],
    ['the file', sourceOf('', 'fixed', 'const fixed = [[1, 2, 3, 4].map(() => Math.random())];')],
  ] as const)
    test(`of ${where} has the numbers of the training in an exported page`, async (t) => {
      const { folder, file } = await write(t, source);
      await writeFile(join(folder, 'package.json'), '{ "type": "module" }');
      for (const [name, text] of (await recipeModules(file, 'page.js', './none.js')).texts)
        await writeFile(join(folder, name), text);
      const { random } = Math;
      const recipeFile = pathToFileURL(join(folder, 'page.js')).href;
      const ofPage = await recipeOf(tf, { recipe: 'mine', recipeFile } as never);
      const { recipe } = await loadRecipe(file);
      assert.deepEqual(
        answerOf(await ofPage.networks['net']!(tf)),
        answerOf(await recipe.networks['net']!(tf)),
      );
      assert.equal(Math.random, random);
    });
});
