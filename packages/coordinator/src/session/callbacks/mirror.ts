/** Shows in the metrics how far the mirror of a run is. */
import { onScrape } from '@lockstep/shared';
import type { Mirror } from '../../storage/mirror/mirror.ts';
import type { Callback } from '../../reporting/callback.ts';

export function reportMirror(mirror: Mirror): Callback {
  return {
    onStart({ metrics: { registry, instruments } }) {
      // Until the first upload, all work since the start would be lost.
      const startMs = Date.now();
      onScrape(registry, () => {
        const { step, timeMs = startMs } = mirror.mirrored() ?? {};
        instruments.mirrorCheckpointTime.set(timeMs / 1000);
        if (step !== undefined) instruments.mirrorCheckpointStep.set(step);
      });
    },
  };
}
