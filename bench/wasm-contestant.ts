/**
 * One side of `wasm.ts`, in its own process: computes steps on request and answers with the time
 * they took.
 *
 * Responsible for: Lockstep's own worker code over either backend, so that kernels are the only
 * difference.
 */
import { createRequire } from 'node:module';
import { builtInRecipe } from '@lockstep/models';
import { initialFlat, type Tf } from '@lockstep/shared';
import type { Backend } from '../packages/tensorflow/src/backends/backend.ts';
import { loadWasm } from '../packages/tensorflow/src/backends/wasm.ts';
import { createCompute } from '../packages/worker/src/compute/compute.ts';
import { timeKernels } from './kernel-times.ts';

export type Contestant = 'stock' | 'lockstep';

export interface Request {
  readonly steps: number;
  /**
   * Whether to measure how long each kernel takes as well, which itself costs time: once, and last.
   */
  readonly timeKernels: boolean;
}

export interface Answer {
  readonly seconds: number;
  /**
   * Sampled gradients of the last step, one list for each phase: elements at a fixed stride,
   * divided by the largest. To compare contestants.
   */
  readonly gradients: readonly (readonly number[])[];
  /** Seconds that each kernel took, by its name. */
  readonly kernelSeconds: Readonly<Record<string, number>>;
}

const recipeName = 'gan-seed';
const seed = 1;
/**
 * Distance between two sampled elements of a gradient: coprime to the networks' widths, so that
 * every column is sampled.
 */
const sampleStride = 997;

/** Loads TF.js's own wasm backend, as it is installed. */
async function loadStock(): Promise<Backend> {
  const require = createRequire(import.meta.url);
  const tf = require('@tensorflow/tfjs') as Tf;
  require('@tensorflow/tfjs-backend-wasm');
  if (!(await tf.setBackend('wasm'))) throw new Error('the wasm backend did not start');
  return { name: 'wasm', device: 'wasm as shipped', tf, compile: (eager) => eager };
}

/** Builds the networks, and returns a function that computes one step. */
async function prepare(
  backend: Backend,
  batchSize: number,
): Promise<() => Promise<Float32Array[]>> {
  const recipe = builtInRecipe(recipeName);
  const compute = await createCompute({ backend, recipe, run: { seed, batchSize, shardCount: 1 } });
  const weights = Object.entries(compute.manifests).map(
    ([network, manifest], index) => [network, initialFlat(manifest, seed, index)] as const,
  );
  const pixels = Uint8Array.from({ length: batchSize * 784 }, (_, index) => (index * 7919) & 0xff);
  return async () => {
    const flats: Float32Array[] = [];
    for (const [phase, { inputs }] of recipe.phases.entries()) {
      // As after a commit: the weights that the last phase updated are new tensors, and nothing
      // packed for the old ones is of use.
      const { updates } = recipe.phases.at(phase - 1)!;
      for (const [network, flat] of weights) {
        if (network === updates || compute.version(network) === undefined)
          compute.setWeights(network, phase, flat);
      }
      const samples = inputs.includes('real') ? pixels : new Uint8Array(0);
      flats.push(...(await compute.gradient({ phase, round: phase, shards: [0], samples })).flats);
    }
    return flats;
  };
}

async function main(contestant: Contestant, batchSize: number): Promise<void> {
  const backend = contestant === 'stock' ? await loadStock() : await loadWasm();
  let step = await prepare(backend, batchSize);
  const answer = async (request: Request): Promise<void> => {
    let kernelSeconds: Record<string, number> = {};
    if (request.timeKernels) {
      kernelSeconds = timeKernels(backend.tf, 'wasm');
      // The first step records which kernels later steps call, so it has to run after the kernels
      // were replaced by timed ones.
      step = await prepare(backend, batchSize);
      await step();
      for (const name of Object.keys(kernelSeconds)) kernelSeconds[name] = 0;
    }
    let flats: Float32Array[] = [];
    const start = performance.now();
    for (let count = 0; count < request.steps; count += 1) flats = await step();
    const seconds = (performance.now() - start) / 1000;
    process.send!({ seconds, gradients: flats.map(sampleOf), kernelSeconds } satisfies Answer);
  };
  process.on('message', (request: Request) => void answer(request));
}

function sampleOf(flat: Float32Array): number[] {
  const largest = flat.reduce((most, value) => Math.max(most, Math.abs(value)), 0);
  const sampled = flat.filter((_, index) => index % sampleStride === 0);
  return Array.from(sampled, (value) => value / largest);
}

await main(process.argv[2] as Contestant, Number(process.argv[3]));
