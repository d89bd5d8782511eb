/** One step of any built-in recipe, on tiny data, in this process. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import {
  dataInputsOf,
  initialFlat,
  sampleBlocks,
  sampleBytes,
  silentLogger,
} from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { resolveInitFrom } from '../../packages/coordinator/src/planning/initial-weights/source.ts';
import { planRun } from '../../packages/coordinator/src/planning/plan-run.ts';
import type { PreparedRun } from '../../packages/coordinator/src/planning/plan.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { fixedSamples } from '../../packages/worker/src/compute/inputs/fixed-rows.ts';
import { busyWeights, mirroringRecipes } from './numerics.ts';
import { writeRecipeData } from './recipe-data.ts';

/** `recipe`: the file of a changed copy. */
export async function planBuiltIn(
  t: TestContext,
  name: string,
  shards = 1,
  recipe = name,
): Promise<PreparedRun> {
  const { argsFor } = await writeRecipeData(t);
  const args = ['--recipe', recipe, ...argsFor(name), '--batch-size', '4', '--shards', `${shards}`];
  // So that the stored hashes cover mirroring.
  if (mirroringRecipes.includes(name)) args.push('--set', 'flip=true');
  const options = resolveOptions(await parseCommandLine(args), undefined);
  const source = await resolveInitFrom(options, undefined, silentLogger);
  const prepared = await planRun(options, { devices: 'cpu', source, log: silentLogger });
  await prepared.close();
  return prepared;
}

/** Returns a function that computes the losses and the gradient of each phase. */
export async function openStep(
  t: TestContext,
  {
    recipe,
    plan: { run },
  }: Pick<PreparedRun, 'recipe'> & { plan: { run: Parameters<typeof createCompute>[0]['run'] } },
  backend: Backend,
) {
  const compute = await createCompute({ backend, recipe, run });
  t.after(() => compute.dispose());
  Object.entries(compute.manifests).forEach(([network, manifest], index) => {
    const state = manifest.state && initialFlat(manifest.state, run.seed, index);
    compute.setWeights(network, 0, busyWeights(manifest, index), state);
  });
  const shards = [...Array(run.shardCount).keys()];
  return async () => {
    const results = [];
    for (const [phase, spec] of recipe.phases.entries()) {
      const blocks = sampleBlocks(dataInputsOf(recipe, spec), run.batchSize);
      const samples = new Uint8Array(sampleBytes(blocks));
      for (const block of blocks)
        samples.set(fixedSamples(block.input, run.batchSize), block.start);
      const { flats, outcomes } = await compute.gradient({ phase, round: phase, shards, samples });
      assert.ok(flats[0]!.some(Boolean), 'zeros and NaN would hide a difference');
      results.push({ outcomes, gradient: flats[0]!.slice() });
    }
    return results;
  };
}
