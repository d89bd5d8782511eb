/**
 * A worker's port for other workers, and its connections to them. They are kept across loans, each
 * of which forms a group on them (`group.ts`).
 */
import type { Clock, Loan, Member, Probe, Probed } from '@lockstep/shared';
import { type Ballot, createBallot } from './bucket-vote.ts';
import { type Buffers, createBuffers } from './buffers.ts';
import { createGroup, type Group } from './group.ts';
import { createInbox } from './inbox.ts';
import { createLinks } from './links.ts';
import type { MeshListener } from './listener.ts';
import { startProbe } from './probe.ts';

/**
 * How long to try to connect to another worker. One that cannot be reached by then is behind a
 * firewall, or its host is gone.
 */
const connectTimeoutMs = 10_000;

export type Mesh = ReturnType<typeof createMesh>;

export interface MeshOptions {
  readonly newBallot?: () => Ballot;
}

/** Creates a worker's end of the connections among the members of loans. */
export function createMesh(
  listener: MeshListener,
  clock: Clock,
  { newBallot = createBallot }: MeshOptions = {},
) {
  const links = createLinks(listener.connect, clock);
  const inbox = createInbox(listener.server);
  /**
   * Buffers and votes are reused from loan to loan while the members stay the same. With other
   * members, slices have other lengths.
   */
  let kept:
    | { readonly members: string; readonly buffers: Buffers; readonly ballot: Ballot }
    | undefined;
  /** Workers that may connect: those of the last loan, and of the last probe. */
  const known: Record<'loan' | 'probe', readonly Member[]> = { loan: [], probe: [] };
  function admit(why: keyof typeof known, members: readonly Member[]): void {
    known[why] = members;
    listener.admit([...known.loan, ...known.probe].map(({ contact }) => contact!));
  }
  let stopProbe: (() => Promise<void>) | undefined;
  return {
    contact: listener.contact,
    hasMoved: listener.hasMoved,
    probe(order: Probe, report: (probed: Probed) => void): void {
      admit('probe', order.members);
      void stopProbe?.();
      stopProbe = startProbe(order, listener, clock, report);
    },
    /** Meets the other members of a loan. Rejects with `MissingSlices`. */
    async join(loan: Loan): Promise<Group> {
      const others = loan.members.filter(({ peer }) => peer !== loan.peer);
      admit('loan', others);
      links.giveUp();
      inbox.begin(loan);
      const members = loan.members.map(({ peer }) => peer).join();
      if (kept?.members !== members) {
        kept?.buffers.close();
        kept = { members, buffers: createBuffers(true), ballot: newBallot() };
      }
      const { group, greet } = createGroup(loan, { ...kept, links, inbox, clock });
      // This fires before the other members time out on this worker, since only this side can
      // report which address is unreachable.
      const unreachable = clock.after(Math.min(connectTimeoutMs, loan.timeoutMs / 2), () => {
        const missing = others.filter(({ peer }) => !links.reaches(peer));
        const peers = missing.map(({ peer }) => peer);
        if (peers.length > 0) inbox.fail(peers, listener.addressOf(missing[0]!.contact!));
      });
      await group.within(loan.round, loan.timeoutMs, greet).finally(() => {
        unreachable.cancel();
        links.giveUp();
      });
      return group;
    },
    /** Ends every exchange of the loan with an error. */
    abandon: (): void => inbox.fail([]),
    async close(): Promise<void> {
      inbox.fail([]);
      await Promise.all([links.close(), stopProbe?.()]);
      await listener.server.close(0);
      kept?.buffers.close();
    },
  };
}
