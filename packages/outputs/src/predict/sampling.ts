/** Carries out requests for samples in this process: for `loadGenerator`, `sample` and `evaluate`. */
import {
  allLayers,
  generateSamples,
  hasStashed,
  isOwnClass,
  keepingStashed,
  type SampleJob,
  type Sampler,
  whereIn,
} from '@lockstep/models/core';
import {
  type Apply,
  invalidRecipe,
  type LayersModel,
  LockstepError,
  pictureGenerator,
  type Recipe,
  type Tensor,
  textGenerator,
  type Tf,
} from '@lockstep/shared';
import { runEagerly } from '@lockstep/tensorflow';
import type { StoredRun } from '../common/stored-run.ts';
import { type LoadedNetworks, type Networks, openNetworks } from './load-networks.ts';
import { openWriting } from './writing.ts';

export interface Sampling {
  /**
   * Returns what a worker does. Calls may overlap. Throws `recipe-invalid`, and what `onProgress` does.
   * Samples that are no tokens may come from a `recipe` with other settings and the same networks.
   */
  readonly generate: (job: Omit<SampleJob, 'seed'>, recipe?: Recipe) => Promise<Float32Array>;
  readonly dispose: () => void;
}

/** The networks are built by the first request that needs them. */
export function openSampling(tf: Tf, run: StoredRun): Sampling {
  const { recipe } = run;
  function guard<Result>(compute: () => Result): Result {
    try {
      // A model that was trained on another backend may need its operations, or its memory.
      return runEagerly(tf, compute, run.backend === 'jit');
    } catch (cause) {
      if (cause instanceof LockstepError || !(cause instanceof Error)) throw cause;
      const why = cause.message.split('\n')[0]!.replace(/\.$/, '');
      const sentence = `Recipe '${recipe.name}' failed to generate${whereIn(cause)}: ${why}.`;
      throw invalidRecipe(sentence, cause);
    }
  }
  const { generate, dispose } = (textGenerator(recipe) ? openWriting : openDrawing)(tf, run, guard);
  const { seed } = run.settings;
  return { generate: (job, changed = recipe) => generate({ ...job, seed }, changed), dispose };
}

function openDrawing(tf: Tf, run: StoredRun, guard: <Result>(compute: () => Result) => Result) {
  const loaded = openNetworks(tf, run);
  let compiled: Networks | undefined;
  const samplerFor = (recipe: Recipe): Sampler => ({
    tf,
    recipe,
    async infer(_, inputs, call) {
      const results = await loaded.withNetworks((networks) => {
        compiled ??= compileEach(tf, loaded, networks);
        const compute = () =>
          Object.entries(call(compiled as Record<string, Apply>, inputs())).map(
            // Clones, since one of them may be a weight.
            ([name, result]) => [name, result.clone()] as const,
          );
        return guard(() => tf.tidy(() => Object.fromEntries(compute())));
      });
      const values: Record<string, Float32Array> = {};
      try {
        for (const [name, result] of Object.entries(results))
          values[name] = await result.data<'float32'>();
        return values;
      } finally {
        tf.dispose(results);
      }
    },
    callGenerate(networks, inputs, source) {
      const context = { tf, networks, ...inputs } as never;
      return source === undefined
        ? pictureGenerator(recipe)!(context)
        : recipe.edit!(context, source);
    },
  });
  return {
    generate: (job: SampleJob, recipe: Recipe) => generateSamples(samplerFor(recipe), job),
    dispose: loaded.dispose,
  };
}

/**
 * Compiles each network, and not the recipe's function around them. That may loop for a thousand
 * steps, or treat a sample by its place in the grid, which a trace of one sample would miss.
 */
function compileEach(tf: Tf, { compile, models }: LoadedNetworks, networks: Networks): Networks {
  // A compiled network has no gradients, which a recipe may compute here too.
  const isDifferentiated = (): boolean =>
    (tf.engine() as unknown as { isTapeOn(): boolean }).isTapeOn();
  function compileOne(network: Apply, model: LayersModel): Apply {
    const own = allLayers(model).filter((layer) => isOwnClass(layer.constructor));
    const eager = (inputs: Tensor[]): Tensor | Tensor[] =>
      keepingStashed(tf, own, () => network(...inputs));
    let hasSeveralOutputs = false;
    const run = compile((_, inputs) => {
      const outputs = eager(Object.values(inputs));
      hasSeveralOutputs = Array.isArray(outputs);
      return [outputs].flat();
    });
    const call = (...inputs: Tensor[]): unknown => {
      if (isDifferentiated() || own.some(hasStashed)) return eager(inputs);
      const outputs = run(Object.fromEntries(inputs.entries()));
      // Its trace has shown that a layer leaves a tensor in a field, which `generate` may read.
      if (own.some(hasStashed)) return eager(inputs);
      return hasSeveralOutputs ? outputs : outputs[0];
    };
    return Object.assign(call, network);
  }
  const all = {};
  for (const name of Object.keys(networks)) {
    let own: Networks[string] | undefined;
    function get(): Networks[string] {
      // Reading one that is not loaded throws, and `withNetworks` then loads it.
      const network = networks[name]!;
      return (own ??= models.has(name) ? compileOne(network as Apply, models.get(name)!) : network);
    }
    Object.defineProperty(all, name, { get, enumerable: true });
  }
  return all;
}
