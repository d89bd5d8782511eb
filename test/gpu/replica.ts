/** A replica on a worker's GPU, without a coordinator that lends it. */
import assert from 'node:assert/strict';
import { atOnce, createOptimizer, initialFlat, type Recipe, streams } from '@lockstep/shared';
import type { Compute } from '../../packages/worker/src/compute/compute-interface.ts';
import type { LentNetwork, Replica } from '../../packages/worker/src/compute/replica-interface.ts';

async function onGpu(compute: Compute, networks: readonly LentNetwork[]): Promise<Replica> {
  assert.deepEqual(await compute.checkReplica!(assert.fail), { hasDeviceReplica: true });
  return (await compute.createReplica!(networks, { warn: assert.fail }))!;
}

/** Gives a new replica initial weights, and begins its loan. `create` may make one on the host. */
export async function replicaOf(
  compute: Compute,
  recipe: Recipe,
  create = (networks: readonly LentNetwork[]): Promise<Replica> => onGpu(compute, networks),
): Promise<Replica> {
  const arrays: Float32Array[] = [];
  const networks = Object.entries(recipe.optimizers).map(([name, optimizer]) => {
    const manifest = compute.manifests[name]!;
    const weights = initialFlat(manifest, 1, 0);
    const { slots, scalars } = atOnce(createOptimizer(optimizer, weights)).state();
    arrays.push(weights, ...Object.values(slots));
    if (manifest.state) arrays.push(initialFlat(manifest.state, 1, streams.initialState));
    return { name, optimizer, slots: Object.keys(slots), scalars };
  });
  const replica = await create(networks);
  for (const [array, values] of arrays.entries())
    await replica.write({ array, start: 0, end: values.length }, values);
  const fence = { runId: 'run', term: 1, peer: 'worker', round: 0 };
  const sizes = { timeoutMs: 1, segmentBytes: 1, modelSegmentBytes: 64 };
  await replica.resume({
    type: 'loan',
    ...fence,
    loan: 1,
    members: [],
    networks,
    updates: [],
    ...sizes,
  });
  return replica;
}
