/**
 * A private worker's sum of clipped gradients, beside the same from ordinary gradients of single
 * samples.
 */
import { dataInputsOf, type Recipe, sampleBlocks, sampleBytes } from '@lockstep/shared';
import type { Backend } from '../../packages/tensorflow/src/backend/backend.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import type { ComputeOptions } from '../../packages/worker/src/compute/compute-context.ts';
import type { LocalCompute } from '../../packages/worker/src/compute/compute-interface.ts';
import { fixedSamples } from '../../packages/worker/src/compute/inputs/fixed-rows.ts';
import { busyWeights } from '../support/numerics.ts';

export async function computeOf(
  backend: Backend,
  recipe: Recipe,
  run: ComputeOptions['run'],
): Promise<LocalCompute> {
  const compute = await createCompute({ backend, recipe, run });
  Object.entries(compute.manifests).forEach(([network, manifest], index) =>
    compute.setWeights(
      network,
      0,
      busyWeights(manifest, index),
      manifest.state && busyWeights({ ...manifest, ...manifest.state }, index),
    ),
  );
  return compute;
}

export const privacyOf = (maxGradNorm: number) => ({
  epsilon: 3,
  delta: 1e-5,
  noiseMultiplier: 1,
  samples: 1000,
  maxGradNorm,
});

export function samplesOf(recipe: Recipe, phase: number, count: number): Uint8Array {
  const blocks = sampleBlocks(dataInputsOf(recipe, recipe.phases[phase]!), count);
  const samples = new Uint8Array(sampleBytes(blocks));
  for (const { input, start } of blocks) samples.set(fixedSamples(input, count), start);
  return samples;
}

/**
 * Both sums for seven samples, which fill one micro-batch of five and a part of another. Three of
 * them are clipped.
 */
export async function bothSums(backend: Backend, recipe: Recipe, samples?: Uint8Array) {
  const count = 7;
  const seed = 2 ** 40 + 5;
  const round = 3;
  const phase = recipe.phases.findIndex((each) => dataInputsOf(recipe, each).length > 0);
  const job = { phase, round, samples: samples ?? samplesOf(recipe, phase, count) };
  const sampled = Array.from({ length: count }, (_, index) => index);
  const plain = await computeOf(backend, recipe, { seed, batchSize: count, shardCount: count });
  const gradients: number[][] = [];
  for (const shard of sampled) {
    const { flats, outcomes } = await plain.gradient({ ...job, shards: [shard], sampled });
    gradients.push(Array.from(flats[0]!, (value) => (value * count) / (outcomes[0]!.weight || 1)));
  }
  plain.dispose();
  const normOf = (gradient: number[]): number =>
    Math.sqrt(gradient.reduce((sum, value) => sum + value * value, 0));
  const finite = gradients.filter((gradient) => Number.isFinite(normOf(gradient)));
  const bound = 1.001 * finite.map(normOf).toSorted((a, b) => b - a)[3]!;
  const factors = finite.map((gradient) => Math.min(1, bound / normOf(gradient)));
  const expected = gradients[0]!.map((_, index) =>
    finite.reduce((sum, gradient, sample) => sum + gradient[index]! * factors[sample]!, 0),
  );

  const compute = await computeOf(backend, recipe, {
    seed: 1,
    batchSize: 2,
    shardCount: 1,
    privacy: privacyOf(bound),
  });
  try {
    let remark = '';
    await compute.fingerprint(({ reason }) => (remark = reason));
    const ask = () => compute.gradient({ ...job, shards: [0], poisson: { samples: count, seed } });
    const { flats, outcomes } = await ask();
    const tensors = compute.tensorCount();
    await ask();
    return {
      found: flats[0]!,
      expected,
      outcome: outcomes[0]!,
      remark,
      leaked: compute.tensorCount() - tensors,
    };
  } finally {
    compute.dispose();
  }
}
