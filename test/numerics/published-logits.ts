/**
 * Computes the logits of a text recipe for some tokens, with published weights as `--init-from`
 * takes them, without a run.
 */
import { type Recipe, silentLogger } from '@lockstep/shared';
import { takeWeights } from '../../packages/coordinator/src/planning/initial-weights/initial-weights.ts';
import { readInitFrom } from '../../packages/coordinator/src/planning/initial-weights/testing.ts';
import { createLogits } from '../../packages/worker/src/compute/generation/generate.ts';
import { buildNetworks, manifestsOf } from '../../packages/worker/src/networks/networks.ts';
import { wasm } from '../support/numerics.ts';

export interface PublishedLogits {
  /** Logits for each token: [tokens, vocabulary] */
  readonly logits: Float32Array;
  /** A sentence that says which weights were taken. */
  readonly sentence: string;
}

export async function logitsFrom(
  source: string,
  recipe: Recipe,
  tokens: readonly number[],
): Promise<PublishedLogits> {
  const backend = await wasm();
  const networks = await buildNetworks(backend.tf, recipe);
  const initial = await readInitFrom(source, Object.keys(networks), silentLogger);
  const { sentence, fill } = takeWeights(initial, manifestsOf(networks));
  const weights = Object.entries(networks).map(([name, { manifest, split }]) => {
    const flat = new Float32Array(manifest.length);
    fill(name, flat, undefined);
    return [name, split(flat)] as const;
  });
  const logits = createLogits({ backend, recipe, networks });
  return {
    logits: await logits(Object.fromEntries(weights), Int32Array.from(tokens), 1),
    sentence,
  };
}
