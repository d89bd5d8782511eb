/** Reads the checkpoint that `--resume` starts from, and has `decide.ts` decide. Changes nothing. */
import { join } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import type { CheckpointFiles } from '../checkpoint/format.ts';
import { type Latest, readNamed } from '../checkpoint/read.ts';
import { fetchCheckpoint, type SurveyedBucket } from '../mirror/survey.ts';
import { hadCheckpoint } from '../run/line-files.ts';
import { decideResume, listStarts, type ResumeDecision, type ResumeRequest } from './decide.ts';
import type { DirectoryState } from './state.ts';

export interface ResumedStart {
  readonly decision: ResumeDecision;
  readonly latest: Latest | undefined;
  /** The name of the first checkpoint that was tried, which may be later than `latest`. */
  readonly newest: string | undefined;
  /** The checkpoints that the directory needs, and only the bucket has, by their names. */
  readonly fetched: ReadonlyMap<string, CheckpointFiles>;
}

/** Throws `resume-invalid`, `run-exists` or `disk`. */
export async function readStart(
  directory: DirectoryState,
  mirror: SurveyedBucket | undefined,
  request: ResumeRequest,
  warn: (sentence: string) => void,
): Promise<ResumedStart> {
  const holdings = { directory, bucket: mirror?.state };
  const folder = join(directory.path, 'checkpoints');
  const faults: string[] = [];
  const fetched = new Map<string, CheckpointFiles>();
  const download = async (name: string): Promise<Latest> => {
    const { files, ...latest } = await fetchCheckpoint(mirror!, name);
    fetched.set(name, files);
    return latest;
  };
  const starts = listStarts(holdings, request);
  for (const start of starts) {
    const reading =
      start.place === 'bucket' ? download(start.name) : readNamed(join(folder, start.name));
    const latest = await reading.catch((error: unknown) => {
      if (!(error instanceof LockstepError) || error.code !== 'resume-invalid') throw error;
      faults.push(error.message);
      warn(error.message);
    });
    if (!latest) continue;
    const decision = decideResume(holdings, request, start, latest.checkpoint.changes ?? []);
    // The newest checkpoint is set aside also if it went straight to the bucket.
    const newest = decision.rollback?.asked && decision.rollback.from.newest;
    if (newest && !directory.checkpoints.includes(newest) && !fetched.has(newest))
      await download(newest);
    return { latest, newest: starts[0]!.name, decision, fetched };
  }
  if (faults.length > 0) {
    const [which, remedy] =
      request.step === undefined
        ? ['', 'start a new run']
        : [` for --step ${request.step}`, 'choose another step'];
    throw new LockstepError(
      'resume-invalid',
      `No checkpoint in ${folder} can be used${which}. ${faults[0]!} Restore a good copy, or ${remedy}.`,
    );
  }
  if (await hadCheckpoint(directory.path))
    throw new LockstepError(
      'resume-invalid',
      `The checkpoints of ${directory.path} are gone. Restore them, or start a new run. Resuming would begin at step 1 again, and lose its losses.jsonl.`,
    );
  const decision = decideResume(holdings, request, undefined, []);
  return { latest: undefined, newest: undefined, fetched, decision };
}
