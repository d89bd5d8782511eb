/** The short messages that the core sends to a worker. */
import { type Fence, maximumSentence, type PeerId } from '@lockstep/shared';
import type { State, Worker } from './state.ts';

export function fenceOf({ plan: { runId, term }, cursor: { round } }: State, peer: PeerId): Fence {
  return { runId, term, peer, round };
}

/** Tells a worker, for its log, whether it is admitted, and perhaps what its owner should know. */
export function notify(state: State, { peer }: Worker, warning?: string): void {
  const message = {
    type: 'notice',
    ...fenceOf(state, peer),
    isAdmitted: state.fingerprint !== undefined,
    ...(warning !== undefined && { warning: warning.slice(0, maximumSentence) }),
  } as const;
  state.effects.push({ do: 'send', message });
}
