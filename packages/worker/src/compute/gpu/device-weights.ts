/**
 * New weights for a GPU in a star. It copies them from the coordinator's shared memory
 * into the tensors that it computes with: the host touches none of them, and calls that are
 * prepared with those tensors stay valid.
 */
import { isSharedMemory, movedLength } from '@lockstep/shared';
import { type DeviceFlat, gpuFailure } from '@lockstep/tensorflow';
import type { Weights } from '../../networks/networks.ts';
import type { ComputeContext } from '../compute-context.ts';
import type { Device } from './device.ts';

/**
 * Up to this length, a network is uploaded in one piece. For a larger one, an upload for each tensor
 * costs little, and a second copy on the GPU would take much memory.
 */
const mostScattered = 2 ** 23;

export function createDeviceWeights(
  { memory }: Device,
  { backend, networks, held }: Pick<ComputeContext, 'backend' | 'networks' | 'held'>,
) {
  /** Where the tensors of a network lie on the GPU. */
  const places = new WeakMap<Weights, readonly DeviceFlat[]>();
  return {
    /** Finds the addresses of these networks' tensors, which must be on the GPU. */
    locate(names: readonly string[]): void {
      const gpu = memory.gpu();
      for (const tensors of names.map(held.changingOf))
        if (gpu !== undefined && !places.has(tensors)) places.set(tensors, tensors.map(gpu.flatOf));
    },
    /**
     * Overwrites a network's weights and moving averages, as `HeldWeights.set` would replace them.
     * False if it cannot: their tensors were not located, or frozen weights come too.
     */
    overwrite(network: string, version: number, flat: Float32Array, state?: Float32Array): boolean {
      const targets =
        held.version(network) === undefined ? undefined : places.get(held.changingOf(network));
      if (targets === undefined || !isSharedMemory(flat)) return false;
      const { parameters, state: layout } = networks[network]!.manifest;
      if ((state?.length ?? 0) !== (layout === undefined ? 0 : movedLength(layout))) return false;
      const gpu = memory.gpu()!;
      const upload = (values: Float32Array, parts: readonly DeviceFlat[]): void => {
        let end = 0;
        for (const part of parts) gpu.upload(part, values.subarray(end, (end += part.length)));
      };
      try {
        gpu.pinForUploads(flat);
        if (flat.length > 0 && flat.length <= mostScattered)
          memory.scatter(
            `weights of ${network}`,
            held.changingOf(network),
            state ? [flat, state] : [flat],
          );
        else {
          upload(flat, targets.slice(0, parameters.length));
          if (state !== undefined) upload(state, targets.slice(parameters.length));
        }
        // The kernels of `jit` follow in the same stream, and the arrays stay until the next version.
        if (backend.jit === undefined) gpu.wait();
      } catch (error) {
        throw gpuFailure(error, backend) ?? error;
      }
      held.overwritten(network, version);
      return true;
    },
  };
}
