/**
 * A program: `jit-start.ts [cpu|gpu] [SAMPLES]` starts `jit` as a worker does, with one shard of a small
 * model, and prints its fingerprint or its refusal.
 */
import { listGpus, LockstepError } from '@lockstep/shared';
import { recipeOf } from '../../../bench/tutorial-models.ts';
import { loadJitOnGpu } from '../../../packages/tensorflow/src/cuda/jit-on-gpu.ts';
import { loadJit } from '../../../packages/tensorflow/src/jit/backend.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { countsOf } from './stand-in.ts';

const [device = 'gpu', samples = '4'] = process.argv.slice(2);
const batchSize = Number(samples);
const layers = [
  { kind: 'dense', units: 1024 },
  { kind: 'dense', units: 10 },
];
try {
  const backend = await (device === 'cpu'
    ? loadJit()
    : loadJitOnGpu((await listGpus(process.env)).gpus[0]!));
  const recipe = recipeOf({ batchSize, shape: [64], layers });
  const compute = await createCompute({
    backend,
    recipe,
    run: { seed: 1, batchSize, shardCount: 1 },
  });
  console.log(`fingerprint ${await compute.fingerprint()} ${backend.remark ?? ''}`);
  if (device === 'gpu')
    console.log(`launches ${countsOf(process.env['STAND_IN_DIRECTORY']!, process.pid).launches}`);
} catch (error) {
  if (!(error instanceof LockstepError)) throw error;
  console.log(`${error.code}: ${error.message}`);
}
