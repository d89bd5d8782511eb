/**
 * Weights stay on the device (packages/tensorflow/src/backends/compile/device-session.ts): tried on the CPU, as if it had memory of its own. The bits
 * are those of other sessions, weights are copied once for all shards and only when they have changed, and nothing is left behind.
 *
 * TensorFlow says that its remapper failed: it fuses biases of variables, on CPUs alone, and finds a use for them that it had not expected.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import {
  dataInputsOf,
  elementCount,
  initialFlat,
  type Recipe,
  type RunSettings,
  sampleBlocks,
  sampleBytes,
  streams,
  updatedNetworks,
} from '@lockstep/shared';
import type { Backend, CopiedBytes } from '../../packages/tensorflow/src/backends/backend.ts';
import { tfjsNodeBackend } from '../../packages/tensorflow/src/backends/compile/backend.ts';
import { backendFor } from '../../packages/tensorflow/src/backends/execution.ts';
import { createCompute, type LocalCompute } from '../../packages/worker/src/compute/compute.ts';
import type { GradientAnswer } from '../../packages/worker/src/compute/shard-gradients.ts';
import { busyWeights, randomPixels } from '../numerics/setup.ts';
import { loadNative } from './tensorflow.ts';

const run = { seed: 5, batchSize: 8, shardCount: 4 };
const shards = [0, 1, 2, 3];

interface Backends {
  readonly host: Backend;
  readonly device: Backend;
}

async function load(context: TestContext): Promise<Backends | undefined> {
  const tf = await loadNative(context);
  if (tf === undefined) return undefined;
  return { host: tfjsNodeBackend('tensorflow', '', tf), device: tfjsNodeBackend('tensorflow', '', tf, { hasOwnMemory: true }) };
}

function setWeights(compute: LocalCompute, network: string, version: number): void {
  const manifest = compute.manifests[network]!;
  const state = manifest.state && initialFlat(manifest.state, version, streams.initialState);
  compute.setWeights(network, version, busyWeights(manifest, version), state);
}

async function ready(backend: Backend, recipe: Recipe): Promise<LocalCompute> {
  const compute = await createCompute({ backend, recipe, run });
  for (const network of Object.keys(compute.manifests)) setWeights(compute, network, 0);
  return compute;
}

function gradientOf(compute: LocalCompute, recipe: Recipe, phase: number, round = 0): Promise<GradientAnswer> {
  const samples = randomPixels(sampleBytes(sampleBlocks(dataInputsOf(recipe, recipe.phases[phase]!), run.batchSize)));
  return compute.gradient({ phase, round, shards, samples });
}

const ways: readonly (readonly [string, Pick<RunSettings, 'execution' | 'precision'>])[] = [
  ['gan', { execution: 'graph' }],
  ['dcgan', { execution: 'graph' }],
  ['wgan-gp', { execution: 'graph' }],
  ['gan', { execution: 'xla' }],
  ['gan', { execution: 'graph', precision: 'bf16' }],
];
for (const [name, way] of ways)
  test(`${name}, ${Object.values(way).join(' in ')}: the bits are those of sessions that are given everything at each call`, async (t) => {
    const backends = await load(t);
    if (backends === undefined) return;
    const recipe = builtInRecipe(name);
    const [host, device] = [await ready(backendFor(way, backends.host), recipe), await ready(backendFor(way, backends.device), recipe)];
    for (const version of [1, 2])
      for (const [index, phase] of recipe.phases.entries()) {
        const { flats, outcomes } = await gradientOf(host, recipe, index, version);
        const found = await gradientOf(device, recipe, index, version);
        assert.deepEqual({ flats: found.flats, outcomes: found.outcomes }, { flats, outcomes });
        for (const network of updatedNetworks(phase)) for (const compute of [host, device]) setWeights(compute, network, version);
      }
    for (const compute of [host, device]) compute.dispose();
  });

test('four shards copy the weights once, the next round only those that have changed, and gradients come back', async (t) => {
  const backends = await load(t);
  if (backends === undefined) return;
  const recipe = builtInRecipe('gan');
  const compute = await ready(backends.device, recipe);
  const bytesOf = (network: string): number => 4 * compute.manifests[network]!.length;
  const inputBytes = 4 * run.batchSize * (elementCount(recipe.real!.shape) + elementCount(recipe.inputs['z']!.shape));
  const copiedIn = async (round: number): Promise<CopiedBytes> => (await gradientOf(compute, recipe, 0, round)).copied!;
  // Each shard's gradient, loss and metrics.
  const [phase] = recipe.phases;
  const metrics = Object.keys((await gradientOf(compute, recipe, 0)).outcomes[0]!.metrics).length;
  const fromDevice = shards.length * (bytesOf(updatedNetworks(phase!)[0]!) + 4 * (1 + metrics));
  assert.deepEqual(await copiedIn(1), { toDevice: inputBytes, fromDevice });
  for (const networks of [['discriminator'], ['generator'], ['discriminator', 'generator'], []]) {
    for (const network of networks) setWeights(compute, network, 1);
    const weightBytes = networks.reduce((sum, network) => sum + bytesOf(network), 0);
    assert.deepEqual(await copiedIn(2), { toDevice: weightBytes + inputBytes, fromDevice }, networks.join());
  }
  compute.dispose();
});

test('thirty versions leave no tensor and no session behind', async (t) => {
  const backends = await load(t);
  if (backends === undefined) return;
  const { tf } = backends.device;
  const addon = (tf.backend() as unknown as { binding: { getNumOfTensors(): number; getNumOfSavedModels(): number } }).binding;
  const counts = (): readonly number[] => [tf.memory().numTensors, addon.getNumOfTensors(), addon.getNumOfSavedModels()];
  const before = counts();
  const recipe = builtInRecipe('classifier');
  const compute = await ready(backends.device, recipe);
  const seen = new Set<string>();
  for (let version = 1; version <= 30; version += 1) {
    for (const network of Object.keys(compute.manifests)) setWeights(compute, network, version);
    for (const phase of recipe.phases.keys()) await gradientOf(compute, recipe, phase, version);
    // The first version was traced with.
    if (version > 1) seen.add(counts().join());
  }
  assert.equal(seen.size, 1, [...seen].join('; '));
  compute.dispose();
  assert.deepEqual(counts(), before);
});
