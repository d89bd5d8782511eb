/**
 * A program for the stand-in: prints what a step of a run is made of (`Modelled`), as JSON.
 * Argument: the config.json of a run of a built-in recipe.
 */
import { readFileSync } from 'node:fs';
import { builtInRecipe } from '@lockstep/models';
import type { Precision, RecipeArguments, RunSettings } from '@lockstep/shared';
import { dataInputsOf, initialFlat, sampleBlocks, sampleBytes, streams } from '@lockstep/shared';
import { type Backend, backendFor, loadBackend } from '@lockstep/tensorflow';
import { mixedPrecisionOf } from '../packages/tensorflow/src/native/graph/backend.ts';
import { nodeBackendOf } from '../packages/tensorflow/src/native/graph/tfjs-node.ts';
import { recordableOps } from '../packages/tensorflow/src/native/graph/trace.ts';
import { record } from '../packages/tensorflow/src/recording/recording.ts';
import { createCompute } from '../packages/worker/src/compute/compute.ts';
import type { Modelled } from './gpu-prediction.ts';
import { type Kernel, kernelsOfGraph } from './roofline.ts';

const config = JSON.parse(readFileSync(process.argv[2]!, 'utf8')) as {
  recipe: string;
  batchSize: number;
  shards: number;
  precision: Precision;
  about: { given?: RecipeArguments; bases?: RunSettings['bases'] };
};
const recipe = builtInRecipe(config.recipe, config.about.given);
const { backend } = await loadBackend('cuda', undefined);
const { bases } = config.about;
const run = {
  seed: 1,
  batchSize: config.batchSize,
  shardCount: config.shards,
  ...(bases && { bases }),
};
let kernels: readonly Kernel[] = [];
const compile: Backend['compile'] = (eager) => (inputs) => {
  let outputs!: ReturnType<typeof eager>;
  const given = [...Object.values(inputs.weights).flat(), ...Object.values(inputs.inputs)];
  const recording = record(recordableOps(nodeBackendOf(backend.tf)), given, () => {
    outputs = eager(inputs);
    return [outputs.gradient, outputs.loss, ...Object.values(outputs.metrics)];
  });
  kernels = kernelsOfGraph(recording, { mixed: mixedPrecisionOf(config.precision) });
  return outputs;
};
const compute = await createCompute({
  backend: { ...backendFor({ execution: 'eager' }, backend), compile },
  recipe,
  run,
});
for (const [network, manifest] of Object.entries(compute.manifests))
  compute.setWeights(
    network,
    0,
    initialFlat(manifest, 1, 0),
    manifest.state && initialFlat(manifest.state, 1, streams.initialState),
  );

let seconds = 0;
let rounds = 0;
let gradientBytes = 0;
const phases: Modelled['phases'][number][] = [];
for (const [phase, spec] of recipe.phases.entries()) {
  const samples = new Uint8Array(
    sampleBytes(sampleBlocks(dataInputsOf(recipe, spec), run.batchSize / run.shardCount)),
  );
  const { flats, outcomes } = await compute.gradient({ phase, round: 0, shards: [0], samples });
  phases.push({ length: flats[0]!.length, outcome: outcomes[0]! });
  rounds += spec.repeat ?? 1;
  gradientBytes += (spec.repeat ?? 1) * flats[0]!.byteLength;
  seconds += (spec.repeat ?? 1) * kernels.reduce((sum, each) => sum + each.seconds, 0);
}
const modelled: Modelled = { seconds, rounds, gradientBytes, manifests: compute.manifests, phases };
// Native libraries keep threads of their own.
process.stdout.write(JSON.stringify(modelled), () => process.exit());
