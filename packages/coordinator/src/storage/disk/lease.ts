/** Lets only one coordinator use a run directory among all hosts that share its disk. */
import { join } from 'node:path';
import {
  type Clock,
  findHolderOfLease,
  LockstepError,
  onDisk,
  scopeOfLocks,
  tryLease,
} from '@lockstep/shared';

export const leaseName = 'lease.json';

export type Lease = Awaited<ReturnType<typeof acquireLease>>;

interface LeaseOptions {
  readonly clock: Clock;
  readonly warn: (sentence: string) => void;
  /** Replaces, in tests, the scope of this process's locks. */
  readonly scope?: string;
}

/**
 * Takes the lease of a run directory, which must exist, and whose lock (`lock.ts`) the caller holds.
 * Throws `address-in-use`, naming host and process of its holder, or `disk`.
 */
export async function acquireLease(directory: string, { clock, warn, scope }: LeaseOptions) {
  const path = join(directory, leaseName);
  const inUse = (problem: string): LockstepError =>
    new LockstepError('address-in-use', `The run directory ${directory} ${problem}.`);
  const lease = await onDisk(path, async () =>
    tryLease(path, scope ?? (await scopeOfLocks()), {
      clock,
      onWatch: (holder, seconds) =>
        warn(
          `Waiting up to ${seconds} s to see whether ${holder} still trains the run in ${directory}.`,
        ),
      onFailure: ({ message }) =>
        warn(
          `The lock file ${path} cannot be renewed (${message}): the renewal is tried again, and training continues.`,
        ),
    }),
  );
  if ('holder' in lease)
    throw inUse(`is in use by ${lease.holder}: stop it, or choose another --run-dir`);
  /** Resolves when another coordinator has taken the run directory over: this one must end. */
  const lost = lease.lost.then((holder) =>
    inUse(
      `was not renewed in time (this process, or its disk, was stalled), and now belongs to ${holder}: this coordinator ends, and the run goes on there`,
    ),
  );
  return { lost, release: lease.release };
}

/** The coordinator that trains a run now. For reports only. */
export const findLeaseHolder = (directory: string, watchMs?: number) =>
  findHolderOfLease(join(directory, leaseName), watchMs);
