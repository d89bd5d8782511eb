/** Trains a run again, without faults, and compares the weights. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { exists, LockstepError, removeDirectory } from '@lockstep/shared';
import { toArguments } from '../../options/advice.ts';
import { secretName } from '../../storage/run/privacy-secret.ts';
import { readSummary } from '../../storage/run/run-directory.ts';
import type { Summary } from '../../storage/run/summary.ts';

/**
 * Flags with which the repeated run does not disturb others on this machine, and writes no more
 * than it must.
 */
const flags = { bind: 'tcp://127.0.0.1:0', metricsPort: 0, gridEvery: 0, checkpointEvery: 0 };

/**
 * Trains a run again and returns the SHA-256 of each network's weights. Throws `numerics-mismatch`
 * if the runs differ.
 */
export async function verify(
  directory: string,
  logLine: (sentence: string) => void,
): Promise<RunOutcome['weightsSha256']> {
  const disturbed = await summaryOf(directory);
  const temporary = await mkdtemp(join(tmpdir(), 'lockstep-chaos-'));
  try {
    logLine(`Training ${disturbed.steps} steps again, undisturbed.`);
    const again = join(temporary, 'run');
    const run = { config: join(directory, 'config.json'), steps: disturbed.steps, runDir: again };
    const secret = join(directory, secretName);
    const privacySecret = (await exists(secret)) ? secret : undefined;
    const lastLines = await train(['--spawn', ...toArguments({ ...run, privacySecret, ...flags })]);
    const undisturbed = await summaryOf(again, lastLines);
    if (JSON.stringify(undisturbed.weightsSha256) === JSON.stringify(disturbed.weightsSha256))
      return undisturbed.weightsSha256;
    throw new LockstepError(
      'numerics-mismatch',
      `The weights of ${directory} are not those of an undisturbed run: ${hashes(disturbed)} instead of ${hashes(undisturbed)}. This is a bug of Lockstep: please report it with the run directory.`,
    );
  } finally {
    await removeDirectory(temporary);
  }
}

type RunOutcome = Pick<Summary, 'steps' | 'weightsSha256'>;

async function summaryOf(directory: string, log = ''): Promise<RunOutcome> {
  const summary = await readSummary(directory);
  if (summary?.steps !== undefined && summary.weightsSha256 !== undefined)
    return summary as RunOutcome;
  throw new LockstepError(
    'resume-invalid',
    `${directory} has no summary of a completed run, so there is nothing to compare. ${log}`.trim(),
  );
}

/** Runs a coordinator until it ends. Resolves with the end of what it printed on standard error. */
async function train(args: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, [process.argv[1]!, ...args], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let last = '';
  child.stderr
    .setEncoding('utf8')
    .on('data', (text: string) => (last = (last + text).slice(-1000)));
  await once(child, 'close');
  return last.trim();
}

function hashes({ weightsSha256 }: RunOutcome): string {
  return Object.values(weightsSha256)
    .map((hash) => hash.slice(0, 12))
    .join(', ');
}
