/**
 * The mailboxes of simulated workers: a second way for messages, beside the network. It has none of
 * the network's faults, so its messages overtake others, and arrive while a connection is cut. As
 * the real one, it holds one message in each direction, which is read when the receiver wakes.
 */
import { type Carriers, createCarriers, type Frames, type PeerId } from '@lockstep/shared';
import { type MemorySharing, noSharing } from '../../packages/worker/src/wire/sharing.ts';
import type { Process } from './clock.ts';
import type { Random } from './random.ts';
import type { Trace } from './trace.ts';

type Post = (frames: Frames) => boolean;

interface WorkerSide {
  readonly toWorker: Post;
  /** Leads to the coordinator that has greeted the worker last. */
  toCoordinator?: Post;
}

export type Mailboxes = ReturnType<typeof createMailboxes>;

export function createMailboxes(random: Random, trace: Trace) {
  const workers = new Map<PeerId, WorkerSide>();

  function boxOf(receiver: Process, receive: (frames: Frames) => void): Post {
    let held: Frames = [];
    return (frames) => {
      held = frames.map((frame) => Buffer.from(frame));
      trace.note(`mail for ${receiver.name}`);
      receiver.clock.after(random.below(3), () => receive(held.map((frame) => Buffer.from(frame))));
      return true;
    };
  }

  return {
    ofWorker(process: Process): MemorySharing {
      let post: Post | undefined;
      return {
        ...noSharing,
        listen: (receive) => void workers.set(process.name, { toWorker: boxOf(process, receive) }),
        open: () => void (post = workers.get(process.name)!.toCoordinator),
        hasMailbox: () => post !== undefined,
        post: (frames) => post?.(frames) === true,
      };
    },
    ofCoordinator(process: Process): Carriers {
      const greeted = new Map<PeerId, Post>();
      let receive: (peer: PeerId, frames: Frames) => void;
      return {
        ...createCarriers('inline'),
        listen: (received) => void (receive = received),
        greet(peer) {
          const side = workers.get(peer);
          if (side === undefined) return undefined;
          const post = boxOf(process, (frames) => {
            if (greeted.get(peer) === post) receive(peer, frames);
          });
          greeted.set(peer, (side.toCoordinator = post));
          return undefined;
        },
        post: (peer, frames) => greeted.has(peer) && workers.get(peer)!.toWorker(frames),
        retain(present) {
          for (const peer of greeted.keys()) if (!present.has(peer)) greeted.delete(peer);
        },
      };
    },
  };
}
