/** Workers copy every layer of TensorFlow.js from what `fit` sends, or refuse it by name. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { compileFunction } from 'node:vm';
import type { LayersModel, SymbolicTensor } from '@tensorflow/tfjs';
import type { Recipe } from '@lockstep/shared';
import { writeRecipe } from '../../packages/coordinator/src/fit/copy/model-recipe.ts';
import * as authoring from '../../packages/models/src/recipes/authoring.ts';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { type LayerCase, layerCases } from '../numerics/layers/cases.ts';
import { tf } from './models.ts';

function modelOf({ shape, apply }: LayerCase): LayersModel {
  const inputs = tf.input({ shape: [...shape] });
  const outputs = tf.layers.dense({ units: 2 }).apply(apply(tf, inputs)) as SymbolicTensor;
  return tf.model({ inputs, outputs });
}

async function rebuild(model: LayersModel): Promise<void> {
  model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
  const module = { exports: {} as Recipe };
  compileFunction(writeRecipe(tf, model, { batchSize: 4, data: {} }).text, ['module', 'require'])(
    module,
    () => authoring,
  );
  await buildNetworks(tf, module.exports);
}

describe('layers in fit', () => {
  test('every layer reaches the workers', async () => {
    const refused: Record<string, string> = {};
    for (const [name, layer] of Object.entries(layerCases))
      await rebuild(modelOf(layer)).catch((error: Error) => (refused[name] = error.message));
    assert.deepEqual(Object.keys(refused), ['randomWidth'], JSON.stringify(refused));
  });
});
