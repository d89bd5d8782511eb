/** A replica on a worker's GPU, without a coordinator that lends it. */
import assert from 'node:assert/strict';
import { atOnce, createOptimizer, initialFlat, type Recipe, streams } from '@lockstep/shared';
import type { Compute } from '../../packages/worker/src/compute/compute.ts';
import type { LentNetwork, Replica } from '../../packages/worker/src/compute/replica/replica.ts';

export async function replicaOf(compute: Compute, recipe: Recipe): Promise<Replica> {
  const networks = Object.entries(recipe.optimizers).map(([name, optimizer]): LentNetwork => {
    const manifest = compute.manifests[name]!;
    const weights = initialFlat(manifest, 1, 0);
    const { slots } = atOnce(createOptimizer(optimizer, weights)).state();
    return {
      name,
      optimizer,
      weights,
      slots,
      state: manifest.state && initialFlat(manifest.state, 1, streams.initialState),
    };
  });
  assert.deepEqual(await compute.checkReplica!(assert.fail), { hasDeviceReplica: true });
  return (await compute.createReplica!(networks, { isNormInBlocks: true, warn: assert.fail }))!;
}
