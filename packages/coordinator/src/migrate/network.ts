/** Lays out the network of another release's checkpoint as this release builds it. */
import {
  comparableName,
  elementCount,
  type Layout,
  LockstepError,
  type Recipe,
} from '@lockstep/shared';
import type { SavedNetwork } from '../training/arithmetic/model.ts';

const emptyLayout: Layout = { parameters: [], length: 0 };

/**
 * Returns `initial` with the weights, state and optimizer of `saved`, matched by name. What the
 * checkpoint lacks, such as the inner layers that 0.16.0 did not train, keeps its initial value.
 * Throws `resume-invalid` if a stored weight has no place.
 */
export function fitNetwork(saved: SavedNetwork, initial: SavedNetwork): SavedNetwork {
  function move(
    values: Float32Array,
    from: Layout,
    to: Layout,
    others: Float32Array,
  ): Float32Array {
    const moved = others.slice();
    const places = new Map(to.parameters.map((each) => [comparableName(each.name), each]));
    for (const { name, shape, offset } of from.parameters) {
      const place = places.get(comparableName(name));
      if (place?.shape.join() !== shape.join())
        throw new LockstepError(
          'resume-invalid',
          `This release builds the network '${saved.name}' without the stored weight '${name}' [${shape.join(', ')}]. Start a new run from the other weights with --init-from.`,
        );
      moved.set(values.subarray(offset, offset + elementCount(shape)), place.offset);
    }
    return moved;
  }
  const { name, manifest } = initial;
  const slots = Object.entries(saved.optimizer.slots).map(([slot, values]) => [
    slot,
    move(values, saved.manifest, manifest, initial.optimizer.slots[slot]!),
  ]);
  const state = move(
    saved.state ?? new Float32Array(),
    saved.manifest.state ?? emptyLayout,
    manifest.state ?? emptyLayout,
    initial.state ?? new Float32Array(),
  );
  return {
    name,
    manifest,
    weights: move(saved.weights, saved.manifest, manifest, initial.weights),
    optimizer: { ...saved.optimizer, slots: Object.fromEntries(slots) },
    ...(initial.state && { state }),
  };
}

/**
 * Gives a moving average of the weights to each network whose optimizer has gained one, as the
 * generator of `gan-seed` has after 0.19.0. It starts as the stored weights, and shares their memory.
 */
export function withAverages(
  saved: readonly SavedNetwork[],
  optimizers: Recipe['optimizers'],
): SavedNetwork[] {
  return saved.map((network) => {
    const { name, weights, optimizer } = network;
    if (optimizers[name]?.average === undefined || 'average' in optimizer.slots) return network;
    const slots = { ...optimizer.slots, average: weights };
    return { ...network, optimizer: { ...optimizer, slots } };
  });
}
