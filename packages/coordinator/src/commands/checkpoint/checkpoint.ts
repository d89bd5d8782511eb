/** `coordinator checkpoint`: has a live run write a checkpoint, and waits for it. */
import { stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  commandFor,
  forOutput,
  LockstepError,
  objectIn,
  onDisk,
  type OptionTable,
  readOptions,
  seconds,
  shellWord,
} from '@lockstep/shared';
import { createTail } from '../../reporting/live/tail.ts';
import { findLeaseHolder } from '../../storage/disk/lease.ts';
import {
  isCheckpointRequested,
  removeCheckpointRequest,
  requestCheckpoint,
} from '../../storage/run/checkpoint-request.ts';
import { eventsName } from '../../storage/run/line-files.ts';
import { findRuns, runDirTable } from '../find-runs.ts';

const checkpointTable = {
  ...runDirTable,
  timeout: { default: 600, describe: 'Seconds to wait for the checkpoint', check: seconds },
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator checkpoint',
  synopsis: '[RUN] [OPTIONS]',
  positional: 'runDir',
  purpose:
    "Asks a run in progress to write a checkpoint after its current step, and prints the path. Training goes on, and never prunes that checkpoint. This needs permission to write the run's directory.",
  examples: [['coordinator checkpoint', 'ask the newest run in runs/']],
} as const;

const lookEveryMs = 200;

export async function checkpoint(argv: readonly string[]): Promise<number> {
  const { runDir, timeout } = await readOptions(argv, checkpointTable, usage);
  const [path] = await findRuns(runDir);
  const status = `'${commandFor('coordinator')} status ${shellWord(path)}'`;
  const notLive = new LockstepError(
    'coordinator-unreachable',
    `No coordinator trains the run in ${path} now. ${status} lists the checkpoints that it has.`,
  );
  if ((await findLeaseHolder(path)) === undefined) throw notLive;
  const file = join(path, eventsName);
  const events = createTail(file, (await onDisk(file, () => stat(file))).size);
  await requestCheckpoint(path).catch((error: Error) => {
    const sentence = `Requesting a checkpoint needs write permission for ${path}: ${(error.cause as Error).message}. Ask as the user who runs the coordinator.`;
    throw new LockstepError('disk', sentence, { cause: error });
  });
  try {
    for (const endMs = performance.now() + 1000 * timeout; performance.now() < endMs;) {
      await sleep(lookEveryMs);
      const isLive = (await findLeaseHolder(path)) !== undefined;
      if (isLive && (await isCheckpointRequested(path))) continue;
      let written: string | undefined;
      await events.read((text) => {
        const { event, path: saved, kept } = objectIn(text) ?? {};
        // One that was under way before the request may be pruned soon.
        if (event === 'checkpoint' && (kept !== false || !isLive))
          written = basename(String(saved));
      });
      if (written !== undefined) {
        console.log(forOutput(join(path, 'checkpoints', written)));
        return 0;
      }
      if (!isLive) throw notLive;
    }
    throw new LockstepError(
      'coordinator-unreachable',
      `The run in ${path} has written no checkpoint within ${timeout} s (--timeout). Its step may be slow, or no worker has joined it yet: see ${status} and its coordinator.log.`,
    );
  } finally {
    await removeCheckpointRequest(path);
  }
}
