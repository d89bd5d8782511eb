/**
 * Finds out when other members sent their messages, by this worker's clock. That tells a slow link
 * from a member that began its round late. Pure.
 *
 * A message's lag is its arrival by the receiver's clock minus its departure by the sender's: the
 * offset between the clocks plus its time on the link. As in NTP, the quickest message of each
 * direction is taken to be equally long on its way, so half the difference of their lags is the offset.
 */
import type { Slices } from '@lockstep/shared';

export type PeerClocks = ReturnType<typeof createPeerClocks>;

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
      // Workers of earlier releases do not say.
      if (sentMs === undefined) return nowMs;
      const lagMs = Math.min(nowMs - sentMs, inward.get(member) ?? Infinity);
      inward.set(member, lagMs);
      if (leastLagMs !== undefined) outward.set(member, leastLagMs);
      return sentMs + (lagMs - (outward.get(member) ?? -lagMs)) / 2;
    },
  };
}
