/** Finds out at the start of a run what its credentials may do, before hours depend on it. */
import { LockstepError } from '@lockstep/shared';
import { type Bucket, isRefused } from './bucket.ts';
import { markerFolder, probeName } from './markers.ts';

export function watchPermissions(bucket: Bucket, warn: (sentence: string) => void) {
  let hasWarned = false;
  function noteRefusedDeletion({ message }: Error): void {
    if (!hasWarned)
      warn(
        `${message} The mirror works without it, but keeps growing: what the run deletes is only marked, in ${markerFolder}.`,
      );
    hasWarned = true;
  }
  return {
    noteRefusedDeletion,
    /** Throws `disk` if the store refuses to write. Other failures may pass, and uploads warn of them. */
    async check(): Promise<void> {
      try {
        await bucket.put(probeName, new Uint8Array(), 0, 0);
      } catch (error) {
        if (!isRefused(error)) return;
        throw new LockstepError(
          'disk',
          `${error.message} To go on without the mirror, give --mirror-to none.`,
          { cause: error },
        );
      }
      await bucket.remove(probeName).catch((error: unknown) => {
        if (isRefused(error)) noteRefusedDeletion(error);
      });
    },
  };
}
