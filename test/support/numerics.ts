/**
 * What the numerical tests share: computes on the wasm backend, weights that exercise every
 * parameter, and norms.
 */
import type { Manifest, Recipe, WireFormat } from '@lockstep/shared';
import { initialFlat, sequence, uniform } from '@lockstep/shared';
import { ownLoaders, whyNoJit } from '@lockstep/tensorflow';
import type { Backend } from '../../packages/tensorflow/src/backend/backend.ts';
import { loadWasm } from '../../packages/tensorflow/src/wasm/wasm.ts';
import type { LocalCompute } from '../../packages/worker/src/compute/compute-interface.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';

export const seed = 11;
/**
 * Recipes that tests of all recipes leave out: they are `gpt` a hundred times as large, which
 * stands for them, or need a base.
 */
export const largeRecipes: readonly string[] = [
  'distilgpt2',
  'gpt2',
  'llama',
  'dpo',
  'stylegan',
  'resnet-classifier',
];
/** The recipes that mirror their images with `flip=true`. */
export const mirroringRecipes: readonly string[] = [
  'pictures',
  'pix2pix',
  'cyclegan',
  'resnet-classifier',
];
let loaded: Promise<Backend> | undefined;

/**
 * Makes wasm the current backend. Tests share a process, and another file may have chosen `cpu`,
 * which is a hundred times as slow.
 */
export async function wasm(): Promise<Backend> {
  const backend = await (loaded ??= loadWasm());
  if (backend.tf.getBackend() !== 'wasm') await backend.tf.setBackend('wasm');
  return backend;
}

let loadedJit: Promise<Backend> | undefined;

/** The backend `jit`, which has its tensors in the memory of `wasm`. */
export async function jit(): Promise<Backend> {
  await wasm();
  return (loadedJit ??= ownLoaders.onCpu.jit());
}

/** The backend that a user gets on this machine's processor. */
export const usualBackend = (): 'jit' | 'wasm' => (whyNoJit() === undefined ? 'jit' : 'wasm');

/** Initial weights of a network, with biases that are not 0: a zero hides errors. */
export function busyWeights(manifest: Manifest, stream: number): Float32Array {
  const flat = initialFlat(manifest, seed, stream);
  const next = sequence(seed, stream, 1 << 20, 0);
  for (let index = 0; index < flat.length; index += 1)
    if (flat[index] === 0) flat[index] = 0.2 * uniform(next) - 0.1;
  return flat;
}

export async function readyCompute(
  recipe: Recipe,
  batchSize: number,
  shardCount: number,
  wire: WireFormat = 'float32',
): Promise<LocalCompute> {
  const compute = await createCompute({
    backend: await wasm(),
    recipe,
    run: { seed, batchSize, shardCount, wire },
  });
  Object.entries(compute.manifests).forEach(([network, manifest], index) =>
    compute.setWeights(
      network,
      0,
      busyWeights(manifest, index),
      manifest.state && initialFlat(manifest.state, seed, index),
    ),
  );
  return compute;
}

export function randomPixels(length: number): Uint8Array {
  const next = sequence(seed, 99, 0, 0);
  return Uint8Array.from({ length }, () => next() & 0xff);
}

/**
 * Distance between two vectors relative to the second: ||a - b|| / ||b||, Euclidean, summed in
 * float64.
 */
export function relativeDistance(a: ArrayLike<number>, b: ArrayLike<number>): number {
  if (a.length !== b.length) throw new Error(`${a.length} and ${b.length} elements`);
  let difference = 0;
  let norm = 0;
  for (let index = 0; index < a.length; index += 1) {
    difference += (a[index]! - b[index]!) ** 2;
    norm += b[index]! ** 2;
  }
  return Math.sqrt(difference / norm);
}
