/**
 * Tells a fault of the model or its data, which would recur with the same samples, from one of the
 * backend, such as a lost device. Only after the second is a worker started again.
 */
import { LockstepError, memoryError } from '@lockstep/shared';
import { recipePlace, whereIn } from '@lockstep/models/core';
import { type Backend, gpuFailure } from '@lockstep/tensorflow';
import { explainMissingIndex, isOfLayer } from '../networks/layer-errors.ts';
import { findMissingIndex } from '../networks/table-lookups.ts';
import { isOfRecipeFunction, type Networks } from './recipe/recipe-functions.ts';

/** The failure of a GPU that nobody has named: its worker goes on with the CPU. */
export class GpuFailed extends LockstepError {}

/** The facts that error messages need. */
export interface ErrorContext {
  readonly backend: Backend;
  readonly isFromScript: boolean;
  /** The `--shards` to advise if the GPU's memory is full. */
  readonly advisedShards: number | 'none';
}

/** Text in TensorFlow's errors for an operation with a wrong argument. */
const wrongArgument = 'Invalid TF_Status: 3';

/** Runs `run`, and throws its errors as `recipe-invalid` or as those of the backend. */
export async function failingAs<T>(
  { backend, isFromScript, advisedShards }: ErrorContext,
  networks: Networks,
  what: string,
  run: () => Promise<T>,
): Promise<T> {
  try {
    return await run();
  } catch (error) {
    const known =
      error instanceof LockstepError ? error : gpuFailure(error, backend, advisedShards);
    if (known !== undefined) throw known;
    const message = error instanceof Error ? error.message : String(error);
    if (isOfDevice(error, message) || !isOfModel(error, message))
      throw new LockstepError('compute-failed', `The backend failed in ${what}: ${message}`, {
        cause: error,
      });
    const subject = isFromScript
      ? 'The model failed'
      : `The recipe's ${what} failed${whereIn(error)}`;
    const reason = explainIndex(message, networks) ?? message;
    throw new LockstepError('recipe-invalid', `${subject}: ${reason}`, { cause: error });
  }
}

/** Says where in these networks, or in their recipe, an index is out of range. Undefined for other errors. */
export function explainIndex(message: string, networks: Networks): string | undefined {
  const layers = Object.values(networks).flatMap((network) => network.layers ?? []);
  return explainMissingIndex(message, layers, networks);
}

/**
 * Whether the model or its data caused an error. In a compiled step, only an index out of range
 * shows that.
 */
const isOfModel = (error: unknown, message: string): boolean =>
  isOfLayer(error) ||
  isOfRecipeFunction(error) ||
  recipePlace(error) !== undefined ||
  findMissingIndex(message, []) !== undefined;

function isOfDevice(error: unknown, message: string): boolean {
  // A trap of WebAssembly.
  if (memoryError(error) !== undefined || (error instanceof Error && error.name === 'RuntimeError'))
    return true;
  return message.includes('TF_Status') && !message.includes(wrongArgument);
}
