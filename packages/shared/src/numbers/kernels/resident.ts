/**
 * An optimizer's state of one network, in a WebAssembly memory: kernels update it in place. A
 * replica keeps weights and gradient in the same memory. The coordinator's lie in memory that it
 * shares with workers (docs/decisions/memory.md), and are seen through windows, or copied here
 * block by block.
 *
 * WebAssembly's limit of 4 GiB allows two flats of `maximumWeights` elements.
 */
import { type Kernels, wholeLanes } from './module.ts';
import {
  blockLength,
  createWorkspace,
  placeBeside,
  reaches,
  restStart,
  scratch,
  type Workspace,
} from './workspace.ts';
import { fitsWindow } from './windows.ts';

/**
 * Updates `count` weights. `weights` and `gradient` are addresses, `offset` the bytes before the
 * elements in each array of state.
 */
export type Update = (
  kernels: Kernels,
  weights: number,
  gradient: number,
  offset: number,
  count: number,
) => void;

/**
 * A kernel that updates weights. Its parameters: addresses of weights, gradient and state, the
 * number of elements, and constants.
 */
export type UpdateKernel = keyof Pick<
  Kernels,
  | 'adam'
  | 'rmsprop'
  | 'rmspropWithMomentum'
  | 'descend'
  | 'descendWithMomentum'
  | 'descendWithNesterov'
  | 'adamax'
  | 'adadelta'
>;

export function kernelCall(
  kernel: UpdateKernel,
  addresses: readonly number[],
  constants: readonly number[],
): Update {
  return (kernels, weights, gradient, offset, count) => {
    const call: (...numbers: number[]) => void = kernels[kernel];
    call(weights, gradient, ...addresses.map((address) => address + offset), count, ...constants);
  };
}

export type ResidentFlats<Name extends string> = ReturnType<typeof createResidentFlats<Name>>;

/**
 * Creates an optimizer's state: an array of `length` elements for each name. It lies in the same
 * arena as `beside`, if there is one with room. Throws as `createKernels` does.
 */
export function createResidentFlats<Name extends string>(
  length: number,
  names: readonly Name[],
  beside?: Float32Array,
) {
  const flatBytes = wholeLanes(length) * 4;
  const content = `The optimizer of a network of ${length} parameters (${names.join(', ')})`;
  const placement = beside && placeBeside(beside, names.length * wholeLanes(length));
  const workspace =
    placement?.workspace ??
    createWorkspace(content, names.length * flatBytes, beside !== undefined && fitsWindow(beside));
  const addressOf = (index: number): number => (placement?.start ?? restStart) + index * flatBytes;
  const byName = <T>(valueOf: (index: number) => T): Readonly<Record<Name, T>> =>
    Object.fromEntries(names.map((name, index) => [name, valueOf(index)])) as Record<Name, T>;
  return {
    /** The optimizer's state, by name: live views, which start as zeros and stay valid. */
    flats: byName((index) => new Float32Array(workspace.buffer, addressOf(index), length)),
    addresses: byName(addressOf),
    /**
     * Updates weights and state from element `from`, a multiple of `blockLength`, to `to`. `limit`
     * clips the gradient, in a copy.
     */
    update(
      weights: Float32Array,
      gradient: Float32Array,
      update: Update,
      limit?: number,
      from = 0,
      to = length,
    ): void {
      if (gradient.length !== length || weights.length !== length)
        throw new Error(
          `a gradient of ${gradient.length} elements cannot update ${weights.length} weights: the lengths must be equal`,
        );
      const changed = workspace.view(weights);
      const direction = workspace.view(gradient);
      for (let start = from; start < to; start += blockLength) {
        const end = Math.min(to, start + blockLength);
        updateBlock(
          workspace,
          changed.subarray(start, end),
          direction.subarray(start, end),
          start * 4,
          update,
          limit,
        );
      }
    },
  };
}

/**
 * Updates at most `blockLength` weights, and the optimizer's state for them, `offset` bytes behind
 * the beginning of each array.
 */
export function updateBlock(
  workspace: Workspace,
  weights: Float32Array,
  gradient: Float32Array,
  offset: number,
  update: Update,
  limit: number | undefined,
): void {
  const { kernels, target, source } = workspace;
  const { length } = weights;
  const count = wholeLanes(length);
  const isInPlace = (flat: Float32Array): boolean => count === length && reaches(workspace, flat);
  const changed = isInPlace(weights) ? weights : padded(weights, target);
  const direction =
    isInPlace(gradient) && limit === undefined ? gradient : padded(gradient, source);
  if (limit !== undefined) kernels.clip(direction.byteOffset, count, limit);
  update(kernels, changed.byteOffset, direction.byteOffset, offset, count);
  if (changed !== weights) weights.set(changed.subarray(0, length));
}

/**
 * Copies an array into a block, and fills its last lanes. The padding of the state is updated too:
 * from zeros by zeros it stays zero.
 */
function padded(flat: Float32Array, block: Float32Array): Float32Array {
  block.set(flat);
  return block.fill(0, flat.length, wholeLanes(flat.length));
}

/**
 * Moves an average towards the weights. With f for float32: average[i] = f(average[i] + f(share *
 * f(weights[i] - average[i]))).
 */
export function moveAverage(average: Float32Array, weights: Float32Array, share: number): void {
  const { kernels, target, source } = scratch();
  for (let start = 0; start < average.length; start += blockLength) {
    const count = Math.min(blockLength, average.length - start);
    target.set(average.subarray(start, start + count));
    source.set(weights.subarray(start, start + count));
    kernels.moveAverage(target.byteOffset, source.byteOffset, wholeLanes(count), share);
    average.set(target.subarray(0, count), start);
  }
}
