/** Creates a replica of the model that a loan has brought, where this worker keeps one. */
import type { Clock, Loan, RunSettings } from '@lockstep/shared';
import type { Compute } from '../compute.ts';
import { createHostReplica } from './host-replica.ts';
import type { LentNetwork, Replica, ReplicaOptions } from './replica.ts';

interface Lent extends Pick<Loan, 'networks'>, ReplicaOptions {
  /** The arrays of LOAN. */
  readonly flats: readonly Float32Array[];
}

export async function createReplica(
  compute: Compute,
  run: RunSettings,
  { networks, flats, ...options }: Lent,
  clock: Clock,
): Promise<Replica> {
  const left = [...flats];
  const lent = networks.map(({ name, optimizer, slots }): LentNetwork => {
    const weights = left.shift()!;
    const named = Object.fromEntries(slots.map((slot) => [slot, left.shift()!]));
    return {
      name,
      optimizer,
      weights,
      slots: named,
      state: compute.manifests[name]!.state && left.shift()!,
    };
  });
  return (
    (await compute.createReplica?.(lent, options)) ?? createHostReplica(compute, run, lent, clock)
  );
}
