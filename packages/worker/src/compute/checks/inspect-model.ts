/**
 * A program that answers one `Inspection` of its parent, over the IPC channel. It computes on the
 * CPU, since a run that is still training may need all of a GPU's memory.
 */
import {
  type Inspection,
  LockstepError,
  type Manifest,
  type ModelSummary,
  onCpu,
  type Replay,
  reportToParent,
  type Split,
  stackOf,
  withAugmentation,
} from '@lockstep/shared';
import { type Backend, backendFor, loadBackend, useRepairs } from '@lockstep/tensorflow';
import { buildNetworks, manifestsOf } from '../../networks/networks.ts';
import { summarizeLayers } from '../../networks/summarize-layers.ts';
import { createCompute } from '../compute.ts';
import { findRecipe } from '../find-recipe.ts';
import { untraceable } from '../sample-flow/locate.ts';
import { judgeSplit } from './judge-split.ts';

/** On `jit`, the weights take no memory. Bases are not opened. */
async function summarize(inspection: Inspection): Promise<ModelSummary> {
  const { run, recipeFile } = inspection;
  const { backend } = await loadBackend('auto', undefined, undefined, onCpu(['jit', 'wasm']));
  useRepairs(backend.tf);
  const recipe = withAugmentation(await findRecipe(run.recipe, recipeFile));
  const use = { isPrivate: run.privacy !== undefined };
  const networks = await buildNetworks(backend.tf, recipe, use, backend.jit);
  const layers = Object.fromEntries(
    Object.entries(networks).map(([name, network]) => [name, summarizeLayers(network)]),
  );
  const manifests = manifestsOf(networks);
  for (const network of Object.values(networks)) network.dispose();
  return { layers, manifests, split: run.checksSplit ? await prove(backend, inspection) : {} };
}

/** Also tries the recipe's `generate` and its evaluations, whose mistakes the proof passes over. */
async function prove(backend: Backend, { run, recipeFile }: Inspection): Promise<Split> {
  const split = await judgeSplit(backend, run, recipeFile);
  const recipe = await findRecipe(run.recipe, recipeFile);
  const isUntraceable = split.obstacle?.includes(untraceable) === true;
  if (!isUntraceable && (recipe.generate ?? recipe.evaluations) === undefined) return split;
  const compute = await createCompute({
    backend: backendFor(run, backend),
    recipe,
    run: isUntraceable ? { ...run, shardCount: 1 } : run,
  });
  // The loss may simply have a mistake. A worker's own check then throws the error that names it.
  await (isUntraceable ? compute.fingerprint() : compute.tryInference());
  return split;
}

async function replayPhases(inspection: Inspection & { ask: 'replays' }): Promise<Replay[]> {
  const { run, recipeFile, networks, round } = inspection;
  // Only TensorFlow may hold the model of a run that it has computed.
  const isNative = ['cuda', 'tensorflow'].includes(inspection.backend);
  const tried = [...(isNative ? (['tensorflow'] as const) : []), 'jit', 'wasm'] as const;
  const { backend } = await loadBackend('auto', undefined, undefined, onCpu(tried));
  const recipe = await findRecipe(run.recipe, recipeFile);
  // A run of an earlier release may have a recipe that is refused today. It has no sums.
  const mayHaveSums = recipeFile !== undefined && run.shardCount > 1;
  const split = mayHaveSums ? await judgeSplit(backend, run, recipeFile).catch(() => {}) : {};
  const compute = await createCompute({
    backend: backendFor({ execution: 'eager' }, backend),
    recipe,
    run: { ...run, ...(split?.sums && { sums: split.sums }) },
  });
  for (const [name, manifest] of Object.entries(compute.manifests)) {
    const stored = networks.find((each) => each.name === name);
    if (stored === undefined || shapesOf(stored.manifest) !== shapesOf(manifest))
      throw new LockstepError(
        'resume-invalid',
        `The checkpoint's network '${name}' has other weights than this release builds. Resume a copy of the run for a step, and inspect that.`,
      );
    compute.setWeights(name, 0, stored.weights, stored.state);
  }
  const replays: Replay[] = [];
  for (const [phase, samples] of inspection.samples.entries())
    // A copy, since bytes from the channel are not aligned for the numbers in them.
    replays.push(await compute.replay({ phase, round, samples: new Uint8Array(samples) }));
  return replays;
}

const shapesOf = ({ parameters, state }: Manifest): string =>
  JSON.stringify([parameters, state?.parameters ?? []].map((all) => all.map(({ shape }) => shape)));

async function answer(inspection: Inspection): Promise<void> {
  try {
    const found = await (inspection.ask === 'summary'
      ? summarize(inspection)
      : replayPhases(inspection));
    await new Promise((resolve) => process.send!({ answer: found }, resolve));
  } catch (error) {
    await reportToParent(
      error instanceof LockstepError ? error : new LockstepError('compute-failed', stackOf(error)),
    );
  }
}

// The parent ends this process once it has the answer: an exit could cut a long one short.
process.once('disconnect', () => process.exit());
process.once('message', (inspection: Inspection) => void answer(inspection));
