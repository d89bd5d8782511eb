/** What the figures were measured on: without it a figure means nothing. */
import { spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { arch, cpus, release, totalmem, type } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { LockstepError, version } from '@lockstep/shared';
import { version as zeromqVersion } from 'zeromq';
import { root } from './processes.ts';

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGigabytes: number;
  readonly system: string;
  readonly node: string;
  readonly lockstep: string;
  /**
   * Git commit that was measured, with `+changes` when the working tree was not clean; absent
   * outside a repository.
   */
  readonly commit?: string;
  readonly libzmq: string;
  readonly tensorflowJs: string;
}

export function describeMachine(): Machine {
  const processors = cpus();
  const commit = commitOf();
  return {
    // Virtual machines do not always report it.
    cpu: processors[0]?.model.trim() || 'unknown CPU',
    cores: processors.length,
    memoryGigabytes: Math.round(totalmem() / 2 ** 30),
    system: `${type()} ${release()} ${arch()}`,
    node: process.version,
    lockstep: version,
    ...(commit === undefined ? {} : { commit }),
    libzmq: zeromqVersion,
    tensorflowJs: packageVersion('@tensorflow/tfjs'),
  };
}

/** Describes the machine and its software in one line for people. */
export function machineLine(machine: Machine): string {
  const { cpu, cores, memoryGigabytes, system, node, lockstep, commit, libzmq, tensorflowJs } =
    machine;
  const at = commit === undefined ? '' : ` (${commit})`;
  return `${cpu}, ${cores} cores, ${memoryGigabytes} GB; ${system}; Node ${node}, Lockstep ${lockstep}${at}, TF.js ${tensorflowJs}, libzmq ${libzmq}`;
}

/** Cores that other programs may keep busy on a machine that counts as quiet. */
const quietCores = 0.15;
const lookMs = 2000;
const longestWaitMs = 600_000;

/**
 * Waits until nothing else runs. It looks at the processors, since the load average remembers the
 * build for a minute. Throws `usage`.
 */
export async function untilQuiet(logLine: (line: string) => void): Promise<void> {
  const busyMs = (): number =>
    cpus().reduce((sum, { times: { user, nice, sys, irq } }) => sum + user + nice + sys + irq, 0);
  for (let waitedMs = 0; waitedMs < longestWaitMs; waitedMs += lookMs) {
    const before = busyMs();
    await sleep(lookMs);
    const cores = (busyMs() - before) / lookMs;
    if (cores <= quietCores) return;
    if (waitedMs === 0)
      logLine(`waiting for a quiet machine: other programs use ${cores.toFixed(1)} cores`);
  }
  throw new LockstepError(
    'usage',
    'The machine has been busy for ten minutes. Close other programs, or take rough figures with --quick.',
  );
}

function packageVersion(name: string): string {
  const { version: found } = createRequire(import.meta.url)(`${name}/package.json`) as {
    version: string;
  };
  return found;
}

function commitOf(): string | undefined {
  const git = (args: readonly string[]): string | undefined => {
    const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
    return status === 0 ? stdout.trim() : undefined;
  };
  const commit = git(['rev-parse', '--short', 'HEAD']);
  if (commit === undefined) return undefined;
  return git(['status', '--porcelain', '--untracked-files=no']) === ''
    ? commit
    : `${commit}+changes`;
}
