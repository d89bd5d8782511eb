/** Started on the stand-in by recurrent.test.ts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backendFor, loadBackend } from '@lockstep/tensorflow';
import { recipeOf, tutorialModels } from '../../../bench/tutorial-models.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { countsBetween, countsOf } from './stand-in.ts';

const run = { seed: 1, batchSize: 32, shardCount: 4 };
const { backend } = await loadBackend('cuda', undefined);
const compute = await createCompute({
  backend: backendFor({ ...run, execution: 'graph', precision: 'tf32' }, backend),
  recipe: recipeOf(tutorialModels['text-lstm']!),
  run,
  warn: assert.fail,
});
compute.setWeights('model', 0, new Float32Array(compute.manifests['model']!.length));

async function countsAfter(round: number) {
  const samples = new Uint8Array(4 * 100 * run.batchSize);
  await compute.gradient({ phase: 0, round, shards: [0, 1, 2, 3], samples });
  return countsOf(process.env['STAND_IN_DIRECTORY']!, process.pid);
}

// The first round makes the graphs.
const { launches, downloads } = countsBetween(await countsAfter(0), await countsAfter(1));
test(`a step has ${launches} launches and ${downloads} downloads`, () => {
  assert.ok(launches > 0 && launches <= 10_000);
  // An operation that falls to the CPU would download in each time step.
  assert.ok(downloads < 100);
});
