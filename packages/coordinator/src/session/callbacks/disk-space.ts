/** Warns of a run that will not fit its disk, as soon as its first step shows what it writes. */
import { formatBytes, type Logger } from '@lockstep/shared';
import { shortPath } from '../../options/short-path.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import { checkpointNames } from '../../storage/checkpoint/read.ts';
import { freeBytesAt } from '../../storage/disk/disk-space.ts';
import { forecastDisk } from '../../storage/run/disk-forecast.ts';
import type { Callback, StartedRun } from '../../reporting/callback.ts';
import type { Watched } from './watched.ts';

export async function warnOfFullDisk(
  { planned: { options }, run: { directory } }: Watched,
  log: Logger,
): Promise<Callback> {
  const freeBytes = await freeBytesAt(directory.path);
  const { length: checkpoints } = await checkpointNames(directory.checkpointsPath);
  let started: StartedRun;
  let isChecked = false;
  return {
    onStart: (run) => void (started = run),
    onEvent: handleEvents({
      'report-step'({ line }) {
        if (isChecked) return;
        isChecked = true;
        const lineBytes = JSON.stringify(line).length + 1;
        const checkpointBytes = started.modelBytes();
        const { totalSteps } = started.plan;
        const sizes = { lineBytes, checkpointBytes, checkpoints, freeBytes };
        const { neededBytes } = forecastDisk({ ...sizes, step: line.step, totalSteps, options });
        if (neededBytes <= freeBytes) return;
        log.warn(
          `This run needs about ${formatBytes(neededBytes)} more, and the disk of ${shortPath(directory.path)} has ${formatBytes(freeBytes)} free: a checkpoint takes ${formatBytes(checkpointBytes)}, and the losses of a step ${lineBytes} bytes. Free space there, or stop the run, move its directory to a larger disk, and resume it with --run-dir.`,
        );
      },
    }),
  };
}
