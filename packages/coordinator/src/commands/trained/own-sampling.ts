/** Generates in a command's own process, as `loadGenerator` does, unless a worker does it better. */
import { setImmediate } from 'node:timers/promises';
import type { GenerateResult, StoredRun } from '@lockstep/outputs';
import {
  type BackendChoice,
  type BaseSpec,
  elementCount,
  type GenerateRequest,
  type Manifest,
  type Recipe,
  sampleInput,
} from '@lockstep/shared';

export type OwnSampling = (
  request: GenerateRequest,
  onProgress: ((percent: number) => void) | undefined,
) => Promise<GenerateResult>;

/** Building a network here takes several copies of its weights, in the 4 GiB of `wasm`. */
const mostWeights = 2 ** 26;

/**
 * False if the model needs a worker. Only that has the recordings of other backends than `jit`, and
 * bases that stay quantized.
 */
export function suitsOwnSampling(stored: StoredRun, choice: BackendChoice): boolean {
  const specs: Readonly<Record<string, BaseSpec>> = stored.recipe.bases ?? {};
  const needsBase = Object.keys(stored.settings.bases ?? {}).some(
    (name) => specs[name]?.onlyInTraining !== true,
  );
  const weights = stored.networks.reduce((sum, { manifest }) => sum + manifest.length, 0);
  if (needsBase || weights > mostWeights) return false;
  return choice === 'jit' || (choice === 'auto' && stored.backend === 'jit');
}

/** Generates in this process, whatever the model. `closed` ends the requests. */
export async function openOwnSampling(
  stored: StoredRun,
  choice: BackendChoice,
  closed: AbortSignal,
): Promise<OwnSampling> {
  const { loadForInference } = await import('@lockstep/tensorflow');
  const { openSampling } = await import('@lockstep/outputs/predict');
  const { tf, backend } = await loadForInference(choice, stored.backend);
  const { generate } = openSampling(tf, stored);
  return async (request, logProgress) => {
    async function onProgress(share: number): Promise<void> {
      logProgress?.(Math.floor(100 * share));
      // Lets the process hear signals.
      await setImmediate();
      closed.throwIfAborted();
    }
    return { values: await generate({ ...request, onProgress }), backend };
  };
}

/** A few cores do so many multiplications in about ten seconds, twice what a GPU's worker takes to start. */
const mostOwnProducts = 5e11;
/** A recipe that edits is one of diffusion, which calls its network about so often for a sample. */
const denoisingPasses = 50;

/**
 * Guesses from shapes whether a request is long enough for a GPU. A measured time would be more exact,
 * but would let the same command choose otherwise each time.
 */
export function isWorthGpu(
  recipe: Recipe,
  manifests: readonly Manifest[],
  { count, writing }: GenerateRequest,
): boolean {
  const isDiffusion = recipe.edit !== undefined;
  const shape = sampleInput(recipe)?.spec.shape ?? [];
  // Most layers have a lower resolution than the sample.
  const positions = Math.max(1, elementCount(shape.slice(0, -1)) / 4);
  const perPass = manifests
    .flatMap(({ parameters }) => parameters)
    .map(
      (each) => elementCount(each.shape) * (isDiffusion || each.shape.length > 2 ? positions : 1),
    )
    .reduce((sum, each) => sum + each, 0);
  const passes = writing?.length ?? (isDiffusion ? denoisingPasses : 1);
  return count * passes * perPass > mostOwnProducts;
}
