/** Tries out the connections to other workers, before a loan depends on them. */
import { type Clock, type Probe, type Probed, splitFence } from '@lockstep/shared';
import { createLinks } from './links.ts';
import type { MeshListener } from './listener.ts';

const lookEveryMs = 50;
/**
 * After this many looks, a worker is reported as unreachable. They are counted and not timed, since
 * a process that is computing answers no handshake.
 */
const looksBeforeReport = 160;
/** From then on the worker looks less often, until a port is opened. */
const laterLookEveryMs = 1000;

/** Connects to the targets of a PROBE, and reports the outcome. Returns the function that stops it. */
export function startProbe(
  order: Probe,
  { knock, addressOf }: MeshListener,
  clock: Clock,
  report: (probed: Probed) => void,
): () => Promise<void> {
  const links = createLinks(knock, clock);
  const targets = order.members.filter(({ peer }) => order.targets.includes(peer));
  const answer = { type: 'probed', ...splitFence(order).fence } as const;
  const reached = new Set<string>();
  let looks = 0;

  function look(): void {
    for (const target of targets) {
      if (links.reaches(target.peer)) reached.add(target.peer);
      else if (!reached.has(target.peer)) links.open(target);
    }
    const missing = targets.find(({ peer }) => !reached.has(peer));
    if (missing === undefined) {
      void links.close();
      return report({ ...answer, reached: [...reached] });
    }
    looks += 1;
    const unreachable = { peer: missing.peer, address: addressOf(missing.contact!) };
    if (looks === looksBeforeReport) report({ ...answer, reached: [...reached], unreachable });
    timer = clock.after(looks < looksBeforeReport ? lookEveryMs : laterLookEveryMs, look);
  }

  let timer = clock.after(0, look);
  return () => {
    timer.cancel();
    return links.close();
  };
}
