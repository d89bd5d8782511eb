/** Lets a model be replaced while it serves: it is freed after its last request. */
import { LockstepError } from '@lockstep/shared';

export interface Requests {
  /** Runs a request. Rejects with `usage` once `dispose` has been called. */
  readonly serve: <Result>(request: () => Promise<Result>) => Promise<Result>;
  /** May be called again. Without a request under way, it frees before it returns. */
  readonly dispose: () => Promise<void>;
}

/** `noun` names the model in the error. */
export function trackRequests(noun: string, free: () => void): Requests {
  const underWay = new Set<Promise<unknown>>();
  let disposing: Promise<void> | undefined;
  async function freeWhenIdle(): Promise<void> {
    if (underWay.size > 0) await Promise.allSettled(underWay);
    free();
  }
  return {
    async serve(request) {
      if (disposing !== undefined)
        throw new LockstepError(
          'usage',
          `This ${noun} takes no requests after dispose(). Load the next one first, and send them there.`,
        );
      const answer = request();
      underWay.add(answer);
      try {
        return await answer;
      } finally {
        underWay.delete(answer);
      }
    },
    dispose: () => (disposing ??= freeWhenIdle()),
  };
}
