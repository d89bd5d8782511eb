/**
 * Estimates when other members sent their messages, by this worker's clock. That distinguishes a
 * slow link from a member that started late. This file is pure.
 *
 * A message's lag is its arrival time by the receiver's clock minus its departure time by the
 * sender's, which is the clock offset plus the transit time. As in NTP, the fastest messages in
 * both directions are assumed to have equal transit times, so the offset is half the difference of
 * their lags.
 */
import type { Slices } from '@lockstep/shared';

export function createPeerClocks() {
  /** By member, the least lag of its messages to this worker, and of this worker's to it. */
  const inward = new Map<number, number>();
  const outward = new Map<number, number>();
  return {
    leastLagMs: (member: number): number | undefined => inward.get(member),
    /** Notes a message that has arrived, and returns when it was sent. */
    note(
      member: number,
      { sentMs, leastLagMs }: Pick<Slices, 'sentMs' | 'leastLagMs'>,
      nowMs: number,
    ): number {
      const lagMs = Math.min(nowMs - sentMs, inward.get(member) ?? Infinity);
      inward.set(member, lagMs);
      if (leastLagMs !== undefined) outward.set(member, leastLagMs);
      return sentMs + (lagMs - (outward.get(member) ?? -lagMs)) / 2;
    },
  };
}
