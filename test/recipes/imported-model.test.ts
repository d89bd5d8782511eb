/** A recipe that imports a model's files, which import TensorFlow.js themselves. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { loadTensorFlow } from '@lockstep/coordinator';
import { buildTrained, loadRecipe, recipeModules } from '@lockstep/models/core';
import type { Recipe, Tensor } from '@lockstep/shared';
import { root, startRun, temporaryDirectory } from '../support/harness.ts';
import { awaitCrash, crashing } from '../support/scenarios.ts';

const recipe = join(root, 'test/fixtures/imported-model/recipe.mjs');
const training = ['--recipe', recipe, '--spawn', '--steps', '12', '--shards', '3'];
const ofRecipe = `export default { batchSize: 4, epochs: 1, real: { shape: [2], range: [0, 1] },
  networks: { build }, phases: [{ loss: () => 1 }], optimizers: { build: { kind: 'sgd', learningRate: 1 } } };`;

describe("a recipe that imports a model's files", () => {
  test('trains their inner layers, with equal bits through a kill, and loads in a page', async (t) => {
    const one = await startRun(t, { args: [...training, '--workers', '1'] });
    const { weightsSha256 } = await one.completed();
    const args = [...training, '--workers', '3', '--checkpoint-every', '5'];
    const killed = await startRun(t, { args, environment: crashing });
    await awaitCrash(killed);
    const resumed = await startRun(t, {
      directory: killed.directory,
      args: ['--resume', '--checkpoint-every', '0'],
    });
    assert.deepEqual((await resumed.completed()).weightsSha256, weightsSha256);

    const tf = await loadTensorFlow({ backend: 'wasm' });
    const stored = join(one.directory, 'model/autoencoder');
    const { weightsManifest } = JSON.parse(await readFile(join(stored, 'model.json'), 'utf8'));
    const weights: Record<string, Tensor> = {};
    for (const group of weightsManifest) {
      const { buffer } = new Uint8Array(await readFile(join(stored, group.paths[0])));
      Object.assign(weights, tf.io.decodeWeights(buffer, group.weights));
    }
    const named = (ending: string): Tensor[] =>
      Object.keys(weights).flatMap((name) => (name.endsWith(ending) ? weights[name]! : []));
    assert.deepEqual(
      ['kernel', 'moving_mean', 'offsets'].map((each) => named(each).length),
      [4, 2, 2],
    );
    for (const weight of [...named('gamma'), ...named('moving_variance')])
      assert.notEqual(weight.dataSync()[0], 1);
    for (const weight of named('offsets')) assert.equal(weight.dataSync()[0], 1);

    const page = await temporaryDirectory(t);
    await writeFile(join(page, 'package.json'), '{ "type": "module" }');
    for (const [name, text] of (await recipeModules(recipe, 'recipe.js', './none.js')).texts)
      await writeFile(join(page, name), text);
    const { networks } = (await import(pathToFileURL(join(page, 'recipe.js')).href))
      .default as Recipe;
    const model = await buildTrained(tf, networks['autoencoder']!, weights);
    assert.deepEqual((model.predict(tf.ones([2, 784])) as Tensor).shape, [2, 784]);
  });

  test("takes TypeScript that needs compiling, and refuses the use of Node's modules", async (t) => {
    const folder = await temporaryDirectory(t);
    const load = async (model: string): Promise<Recipe> => {
      await writeFile(join(folder, 'model.ts'), model);
      await writeFile(join(folder, 'recipe.mjs'), `import { build } from './model';\n${ofRecipe}`);
      return (await loadRecipe(join(folder, 'recipe.mjs'))).recipe;
    };
    const head = `import { Shape, util } from '@tensorflow/tfjs-core';
      import { readFileSync } from 'fs';
      class Size { constructor(readonly shape: Shape) {} }
      export const build = () => util.sizeFromShape(new Size([2, 3]).shape);`;
    assert.equal((await load(head)).networks['build']!(undefined as never), 6);
    await assert.rejects(load(`${head} readFileSync('labels.txt');`), {
      message: /model\.ts uses 'fs' while the recipe is loaded or computed/,
    });
  });
});
