/**
 * Tries every case of `cases.ts` on one backend: `node ... try.ts cpu|jit|wasm|tensorflow|cuda` writes
 * what came out as JSON. A process of its own, since a process holds one TensorFlow, and what one
 * backend repairs is repaired for all in it. `cuda` computes on the CPU what that backend would ask
 * of a GPU. `jit` tries only the layers with a limitation: `test/jit/recipes.test.ts` has the others.
 */
import { initialFlat, LockstepError, noGpuEnvironment, type Tf } from '@lockstep/shared';
import { loadBackend } from '../../../packages/tensorflow/src/load/load-backend.ts';
import type { Backend } from '../../../packages/tensorflow/src/backend/backend.ts';
import { tfjsNodeBackend } from '../../../packages/tensorflow/src/native/graph/backend.ts';
import { loadNativePackage } from '../../../packages/tensorflow/src/native/native-library.ts';
import { referenceTf } from '../../../packages/tensorflow/src/backend/testing/evaluate.ts';
import { createCompute } from '../../../packages/worker/src/compute/compute.ts';
import { isLong } from '../../support/form.ts';
import { busyWeights } from '../../support/numerics.ts';
import { layerCases, type LayerCase, notLayers } from './cases.ts';
import { type Penalized, tryPenalty } from './penalty.ts';
import { recipeOf } from './recipe.ts';

export interface Tried {
  /** The loss, then the gradient's values; undefined if the layer failed, and `reason` says why. */
  readonly values?: readonly number[];
  readonly reason?: string;
  /** Names of TensorFlow's operations that the layer took. */
  readonly operations?: readonly string[];
}

export interface TriedAll {
  readonly layers: Readonly<Record<string, Tried>>;
  /** The layers under a gradient penalty; on `jit` and `wasm`, and in the long form on `tensorflow`. */
  readonly penalized: Readonly<Record<string, Penalized>>;
  /** Names of layers in the installed TF.js that no case of `cases.ts` uses. */
  readonly forgotten: readonly string[];
}

async function tryLayer(backend: Backend, layer: LayerCase): Promise<Tried> {
  try {
    const compute = await createCompute({
      backend,
      recipe: recipeOf(layer),
      run: { seed: 3, batchSize: 4, shardCount: 1 },
    });
    try {
      // The reference only has to give its numbers.
      if (backend.name !== 'cpu') await compute.fingerprint();
      const { state, ...weights } = compute.manifests['net']!;
      compute.setWeights('net', 0, busyWeights(weights, 1), state && initialFlat(state, 1, 2));
      const { flats, outcomes } = await compute.gradient({
        phase: 0,
        round: 0,
        shards: [0],
        samples: new Uint8Array(),
      });
      return { values: [outcomes[0]!.loss, ...flats[0]!] };
    } finally {
      compute.dispose();
    }
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    return { reason: error.message };
  }
}

/** Collects the name of each operation that TensorFlow is asked for. */
function watchOperations(tf: Tf): Set<string> {
  const operations = new Set<string>();
  const backend = tf.backend() as unknown as Record<string, unknown>;
  const watched = Object.getPrototypeOf(backend) as Record<
    string,
    (name: string, ...rest: unknown[]) => unknown
  >;
  for (const method of ['executeSingleOutput', 'executeMultipleOutputs']) {
    const execute = watched[method]!;
    watched[method] = function (this: unknown, operation, ...rest) {
      operations.add(operation);
      return execute.call(this, operation, ...rest);
    };
  }
  return operations;
}

async function load(name: string): Promise<Backend> {
  if (name === 'cuda')
    return tfjsNodeBackend(
      name,
      '',
      await loadNativePackage('tensorflow', '@tensorflow/tfjs-node', noGpuEnvironment, 'cuda'),
    );
  if (name !== 'cpu') return (await loadBackend(name as 'wasm', undefined)).backend;
  return { name, device: name, tf: await referenceTf(), compile: (eager) => eager };
}

const backend = await load(process.argv[2]!);
const layers: Record<string, Tried> = {};
const operations = backend.name === 'cuda' ? watchOperations(backend.tf) : undefined;
const cases = Object.entries(layerCases).filter(
  ([, { limitation }]) => backend.name !== 'jit' || limitation !== undefined,
);
for (const [name, layer] of cases) {
  operations?.clear();
  const tried = await tryLayer(backend, layer);
  layers[name] = { ...tried, ...(operations === undefined ? {} : { operations: [...operations] }) };
}
const penalized: Record<string, Penalized> = {};
if (backend.name === 'jit' || backend.name === 'wasm' || (backend.name === 'tensorflow' && isLong))
  for (const [name, layer] of cases)
    if (layers[name]!.values !== undefined && layer.integersBelow === undefined && !layer.isFirst)
      penalized[name] = await tryPenalty(backend, layer);
const known = new Set([...notLayers, ...Object.keys(layers).map((name) => name.split(',')[0]!)]);
const all = Object.entries(backend.tf.layers).flatMap(([name, made]) =>
  typeof made === 'function' ? [name] : [],
);
process.stdout.write(
  JSON.stringify({
    layers,
    penalized,
    forgotten: all.filter((name) => !known.has(name)),
  } satisfies TriedAll),
);
