/** Turns a failed write to the cache into a sentence that says what to do. */
import { LockstepError } from '@lockstep/shared';

/** Runs `work`, and throws `disk` if it fails. `failure`: what could not be done, and where. */
export function writingToCache(failure: string, work: () => void): void {
  try {
    work();
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const reason = code === 'ENOSPC' || code === 'EDQUOT' ? 'the disk is full' : message;
    const advice = 'Make room there, or name a folder on another disk with XDG_CACHE_HOME';
    throw new LockstepError('disk', `${failure}: ${reason}. ${advice}.`, { cause });
  }
}
