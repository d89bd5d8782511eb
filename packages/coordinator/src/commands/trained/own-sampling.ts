/** Generates in a command's own process, as `loadGenerator` does, unless a worker does it better. */
import { setImmediate } from 'node:timers/promises';
import type { GenerateResult } from '@lockstep/outputs';
import {
  type BackendChoice,
  type BaseSpec,
  DriverError,
  type GenerateRequest,
  listGpus,
} from '@lockstep/shared';
import { toStoredRun } from './stored-run.ts';
import type { TrainedRun } from './trained-run.ts';

export type OwnSampling = (
  request: GenerateRequest,
  onProgress: ((share: number) => void) | undefined,
) => Promise<GenerateResult>;

/** Building a network here takes several copies of its weights, in the 4 GiB of `wasm`. */
const mostWeights = 2 ** 26;

/**
 * Undefined if the model needs a worker. Only that has graphs on a GPU, the recordings of other
 * backends than `jit`, and bases that stay quantized. `closed` ends the requests.
 */
export async function openOwnSampling(
  run: TrainedRun,
  choice: BackendChoice,
  closed: AbortSignal,
): Promise<OwnSampling | undefined> {
  const stored = toStoredRun(run);
  const specs: Readonly<Record<string, BaseSpec>> = stored.recipe.bases ?? {};
  const needsBase = Object.keys(stored.settings.bases ?? {}).some(
    (name) => specs[name]?.onlyInTraining !== true,
  );
  const weights = stored.networks.reduce((sum, { manifest }) => sum + manifest.length, 0);
  if (needsBase || weights > mostWeights) return undefined;
  const isOnJit =
    choice === 'jit' || (choice === 'auto' && stored.backend === 'jit' && !(await mayHaveGpu()));
  if (!isOnJit) return undefined;
  const { loadForInference } = await import('@lockstep/tensorflow');
  const { openSampling } = await import('@lockstep/outputs/predict');
  const { tf, backend } = await loadForInference(choice, 'jit');
  const { generate } = openSampling(tf, stored);
  return async (request, logProgress) => {
    async function onProgress(share: number): Promise<void> {
      logProgress?.(share);
      // Lets the process hear signals.
      await setImmediate();
      closed.throwIfAborted();
    }
    return { values: await generate({ ...request, onProgress }), backend };
  };
}

/** If a driver is installed and fails, the worker says why. */
const mayHaveGpu = (): Promise<boolean> =>
  listGpus(process.env).then(
    ({ gpus }) => gpus.length > 0,
    (error: unknown) => !(error instanceof DriverError && error.fault === 'missing'),
  );
