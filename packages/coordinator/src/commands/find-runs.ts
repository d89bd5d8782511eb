/** Finds the runs that a command's argument names. */
import { filePath, LockstepError, msg, option, type OptionTable } from '@lockstep/shared';
import { listRuns, runsNear } from '../planning/origin.ts';
import { holdsRun } from '../storage/run/run-directory.ts';

export const runDirTable = {
  runDir: {
    defaultDescription: 'the newest in runs/',
    describe: 'Run directory, or a folder of runs for its newest',
    check: filePath,
  },
} as const satisfies OptionTable;

/** The run at `path`, or the runs in that folder, newest first. Throws `usage` if there is none. */
export async function findRuns(path: string | undefined): Promise<[string, ...string[]]> {
  if (path !== undefined && (await holdsRun(path))) return [path];
  const [newest, ...others] = await listRuns(path ?? 'runs');
  if (newest === undefined) throw await missingRun(path);
  return [newest, ...others];
}

/** The error for a path that holds no run, with runs of similar names. */
export async function missingRun(path: string | undefined): Promise<LockstepError> {
  const near = path === undefined ? [] : await runsNear(path);
  const meant = near.length === 0 ? '' : `, such as ${near.join(', ')}`;
  return new LockstepError(
    'usage',
    msg`${path ?? 'The directory runs/'} holds no run: give the directory of one with ${option('runDir')}${meant}.`,
  );
}
