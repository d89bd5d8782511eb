/**
 * A process of its own that computes the gradients of recipes on one backend, twice, and writes
 * them to files.
 *
 * Arguments: BACKEND DIRECTORY BATCH-SIZE RECIPE... For each recipe it writes RECIPE.first and
 * RECIPE.second, or RECIPE.error with a sentence.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type BackendName,
  dataInputsOf,
  initialFlat,
  type Recipe,
  sampleBlocks,
  sampleBytes,
  streams,
} from '@lockstep/shared';
import { builtInRecipe } from '@lockstep/models';
import type { Backend } from '../../packages/tensorflow/src/backend/backend.ts';
import { backendFor } from '../../packages/tensorflow/src/backend/execution.ts';
import { loadBackend } from '../../packages/tensorflow/src/load/load-backend.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { fixedSamples } from '../../packages/worker/src/compute/inputs/fixed-rows.ts';
import { busyWeights, seed } from '../support/numerics.ts';

const [name, directory, batchText, ...recipes] = process.argv.slice(2) as [
  BackendName,
  string,
  string,
  ...string[],
];
const batchSize = Number(batchText);

/** Gradients of all phases of a recipe, one after the other, computed as often as asked. */
async function gradientsOf(recipe: Recipe, backend: Backend, times: number): Promise<Buffer[]> {
  const compute = await createCompute({
    backend,
    recipe,
    run: { seed, batchSize, shardCount: 1 },
  });
  for (const [index, [network, manifest]] of Object.entries(compute.manifests).entries()) {
    const state = manifest.state && initialFlat(manifest.state, seed, streams.initialState);
    compute.setWeights(network, 0, busyWeights(manifest, index), state);
  }
  const all: Buffer[] = [];
  for (let time = 0; time < times; time += 1) {
    const flats: Buffer[] = [];
    for (const [phase, each] of recipe.phases.entries()) {
      const blocks = sampleBlocks(dataInputsOf(recipe, each), batchSize);
      const samples = new Uint8Array(sampleBytes(blocks));
      for (const { input, start } of blocks) samples.set(fixedSamples(input, batchSize), start);
      const answer = await compute.gradient({ phase, round: phase, shards: [0], samples });
      flats.push(...answer.flats.map((flat) => Buffer.from(flat.slice().buffer)));
    }
    all.push(Buffer.concat(flats));
  }
  compute.dispose();
  return all;
}

// In float32, as the backend that it is compared with.
const backend = backendFor(
  { execution: 'graph' },
  (await loadBackend(name, name === 'jit' ? '0' : undefined)).backend,
);
for (const recipe of recipes) {
  const file = join(directory, recipe);
  try {
    const [first, second] = await gradientsOf(builtInRecipe(recipe), backend, 2);
    await writeFile(`${file}.second`, second!);
    await writeFile(`${file}.first`, first!);
  } catch (error) {
    await writeFile(`${file}.error`, (error as Error).message);
  }
}
// Native libraries keep threads of their own.
process.exit();
