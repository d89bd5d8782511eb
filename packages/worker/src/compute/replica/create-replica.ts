/** Creates a replica where this worker keeps one, and finds the checksum of a replica. */
import {
  type Clock,
  createChecksum,
  type Loan,
  type ModelSegment,
  type RunSettings,
} from '@lockstep/shared';
import type { Compute } from '../compute-interface.ts';
import { createHostReplica } from './host-replica.ts';
import type { Replica, ReplicaOptions } from '../replica-interface.ts';

/**
 * Returns a replica that a model can be written to. The previous one, `last`, is reused if
 * possible, and disposed otherwise.
 */
export async function createReplica(
  compute: Compute,
  run: RunSettings,
  { networks, warn }: Pick<Loan, 'networks'> & ReplicaOptions,
  clock: Clock,
  last?: Replica,
): Promise<Replica> {
  const lent = networks.map(({ name, optimizer, slots }) => ({ name, optimizer, slots }));
  if (last?.canHold?.(lent) === true) return last;
  last?.dispose();
  return (
    (await compute.createReplica?.(lent, { warn })) ?? createHostReplica(compute, run, lent, clock)
  );
}

/** The checksum of these segments. Undefined if the replica is lost. Throws `ReplicasDiffer`. */
export async function checksumOfReplica(
  replica: Replica,
  segments: readonly ModelSegment[],
): Promise<number | undefined> {
  if (replica.checksum !== undefined) return replica.checksum(segments);
  const checksum = createChecksum();
  for (const segment of segments) checksum.add(await replica.read(segment));
  return checksum.value();
}
