/**
 * Unfinished downloads, which several processes may want at once, also on several hosts that share
 * a disk.
 *
 * Each is named after the process that writes it: `FILE.lockstep-HOST-PID-RANDOM.incomplete`.
 * Others wait while that process lives and writes, and then take the file over by renaming it. So
 * no lock is left behind by `kill -9`, and a race costs at most a second download.
 */
import { createHash, randomBytes } from 'node:crypto';
import { readdir, rm, stat, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { exists, ignoring, renamePatiently, succeeds, systemErrorCode } from '@lockstep/shared';

interface PartialFile {
  readonly path: string;
  readonly bytes: number;
  readonly isActive: boolean;
}

/**
 * A file that nobody has written to for so long is taken over. On another host, that is the only
 * sign of its writer's death.
 */
const abandonedAfterMs = 60_000;
const pollMs = 200;

const ownHost = (): string => createHash('sha256').update(hostname()).digest('hex').slice(0, 8);
const pathOf = (destination: string, pid: number): string =>
  `${destination}.lockstep-${ownHost()}-${pid}-${randomBytes(4).toString('hex')}.incomplete`;

/**
 * The file to download into, with what earlier attempts left; undefined if another process has
 * finished `destination` meanwhile.
 */
export async function claimPartial(
  destination: string,
  onWait: (bytes: number) => void,
): Promise<string | undefined> {
  const own = pathOf(destination, process.pid);
  for (;;) {
    const others = await partialsOf(destination);
    if (await exists(destination)) return undefined;
    const active = others.find(({ isActive }) => isActive);
    if (active !== undefined) {
      onWait(active.bytes);
      await sleep(pollMs);
      continue;
    }
    const [largest, ...smaller] = others.toSorted((one, other) => other.bytes - one.bytes);
    for (const { path } of smaller) await rm(path, { force: true });
    if (largest !== undefined) {
      if (await succeeds(renamePatiently(largest.path, own), 'ENOENT')) return own;
      continue;
    }
    await writeFile(own, '');
    // Of processes that begin at the same moment, the one with the first name downloads.
    if (!(await partialsOf(destination)).some(({ path, isActive }) => isActive && path < own))
      return own;
    await rm(own, { force: true });
  }
}

/** Leaves a file to the next process that wants it, at once. No process has the id 0. */
export async function releasePartial(partial: string, destination: string): Promise<void> {
  await ignoring(renamePatiently(partial, pathOf(destination, 0)), 'ENOENT');
}

async function partialsOf(destination: string): Promise<PartialFile[]> {
  const found: PartialFile[] = [];
  for (const name of await readdir(dirname(destination))) {
    const [, file, host, pid] = /^(.+)\.lockstep-(\w+)-(\d+)-\w+\.incomplete$/.exec(name) ?? [];
    const path = join(dirname(destination), name);
    const facts = file === basename(destination) ? await ignoring(stat(path), 'ENOENT') : undefined;
    if (facts === undefined) continue;
    const hasWriter = pid !== '0' && (host !== ownHost() || isAlive(Number(pid)));
    found.push({
      path,
      bytes: facts.size,
      isActive: hasWriter && Math.abs(Date.now() - facts.mtimeMs) < abandonedAfterMs,
    });
  }
  return found;
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return systemErrorCode(error) === 'EPERM';
  }
}
