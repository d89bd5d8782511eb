/** Connections to the other workers of a mesh, made when there is something to send. */
import type { ClientTransport, Clock, Frames, Member, PeerId, Timer } from '@lockstep/shared';
import type { MeshListener } from './listener.ts';

interface Link {
  readonly transport: ClientTransport;
  isUp: boolean;
  /** Messages that wait for the connection. */
  readonly unsent: Frames[];
  retry?: Timer;
}

/**
 * A member refuses this worker's key until it has received the LOAN too. ZeroMQ does not retry
 * after a refusal, so this file does.
 */
const retryMs = 50;

export type Links = ReturnType<typeof createLinks>;

export function createLinks(connect: MeshListener['connect'], clock: Clock) {
  const links = new Map<PeerId, Link>();

  async function drop(peer: PeerId): Promise<void> {
    const link = links.get(peer);
    links.delete(peer);
    link?.retry?.cancel();
    await link?.transport.close(0);
  }

  function open(member: Member, unsent: Frames[] = []): Link {
    const isCurrent = (): boolean => links.get(member.peer) === link;
    const transport = connect(member.contact!, {
      up() {
        link.isUp = true;
        for (const frames of unsent.splice(0)) transport.send(frames);
      },
      message() {},
      // If the connection was never up, the transport retries by itself.
      down: () => void (link.isUp && isCurrent() && drop(member.peer)),
      refused() {
        if (!isCurrent()) return;
        link.retry ??= clock.after(retryMs, () => {
          void drop(member.peer);
          open(member, unsent);
        });
      },
    });
    const link: Link = { transport, isUp: false, unsent };
    links.set(member.peer, link);
    return link;
  }

  return {
    /** Connects to another worker, unless that is done or under way. */
    open: (member: Member): void => void (links.get(member.peer) ?? open(member)),
    /** Sends a message to another worker, once it is connected. */
    send(member: Member, frames: Frames): void {
      const link = links.get(member.peer) ?? open(member);
      if (link.isUp) link.transport.send(frames);
      else link.unsent.push(frames);
    },
    reaches: (peer: PeerId): boolean => links.get(peer)?.isUp === true,
    /** Gives up the connections that have not come about, with their messages. Open ones stay. */
    giveUp(): void {
      for (const [peer, { isUp }] of links) if (!isUp) void drop(peer);
    },
    close: async (): Promise<void> => void (await Promise.all([...links.keys()].map(drop))),
  };
}
