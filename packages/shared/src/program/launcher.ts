import { execFile } from 'node:child_process';
import { system } from './system.ts';

const launcher = ['setpriv', '--pdeathsig', 'KILL', '--'];

/**
 * Returns the words to put before a worker's command, so that the kernel kills it when the
 * coordinator ends; none without util-linux's setpriv. A worker ends by itself when its channel to
 * the coordinator closes, but not while it is stopped or hangs in a driver.
 */
export async function findLauncher(): Promise<readonly string[]> {
  if (!system.isLinux) return [];
  return new Promise((resolve) => {
    execFile(
      launcher[0]!,
      [...launcher.slice(1), 'true'],
      { timeout: 10_000, killSignal: 'SIGKILL' },
      (error) => resolve(error === null ? launcher : []),
    );
  });
}
