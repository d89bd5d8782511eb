/** Says what a command does to a stored run: its changes of options, and its rollback. */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '@lockstep/shared';
import { describeChanges, type Steering } from '../options/changes.ts';
import { shortPath } from '../options/short-path.ts';
import { resumeCommand } from '../planning/placement/place-workers.ts';
import type { PlannedStart } from '../planning/start/plan-start.ts';
import { stepOf } from '../storage/checkpoint/name.ts';
import { setAsideFolder } from '../storage/run/file-table.ts';

export function announceStart(
  { steering, resumed, bucket }: PlannedStart,
  path: string,
  log: Logger,
): void {
  const { start, rollback } = resumed?.decision ?? {};
  if (start?.place === 'bucket')
    log.info(`The checkpoint ${start.name} comes from ${bucket!.bucket.url}.`);
  if (rollback?.setAside !== undefined) {
    const aside = join(path, setAsideFolder, rollback.setAside);
    const fact = `What the run had after step ${stepOf(rollback.to)} is set aside in ${shortPath(aside)}, for as long as --keep-older and the disk allow.`;
    log.warn(
      rollback.asked === undefined || rollback.from.newest === rollback.to
        ? `No later checkpoint can be used. ${fact}`
        : `Went back to step ${stepOf(rollback.to)}. ${fact} To go on from step ${stepOf(rollback.from.newest)} after all: ${resumeCommand(aside)}`,
    );
  }
  announceChanges(steering, log);
}

/** What a dry run prints of a resume. */
export function describeResume({ resumed, bucket }: PlannedStart, path: string): string {
  const { start, rollback, bucketEndsAt } = resumed!.decision;
  const url = bucket?.bucket.url;
  const where = start?.place === 'bucket' ? url : shortPath(path);
  return [
    `The run would go on from ${start === undefined ? 'its beginning' : `${start.name} in ${where}`}.`,
    rollback?.setAside === undefined
      ? 'Nothing would be set aside.'
      : `Its later checkpoints, losses, previews, samples, scores and results would be set aside in ${shortPath(join(path, setAsideFolder, rollback.setAside))}.`,
    ...(url === undefined
      ? []
      : [
          `${url} would ${bucketEndsAt === undefined ? 'be its mirror' : `go back to step ${stepOf(bucketEndsAt)} too`}.`,
        ]),
  ].join(' ');
}

export function announceChanges({ changes, made, warnings }: Steering, log: Logger): void {
  for (const warning of warnings) log.warn(warning);
  const stored = changes.filter((change) => !made.some((each) => isDeepStrictEqual(each, change)));
  if (stored.length > 0) log.info(`This run changes its options: ${describeChanges(stored)}.`);
  if (made.length > 0)
    log.info(
      `Changed: ${describeChanges(made)}. config.json keeps the change, so --config repeats the whole run.`,
    );
}
