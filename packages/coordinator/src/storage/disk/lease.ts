/**
 * Lets only one coordinator use a run directory among all hosts that share its disk: its holder
 * renews a file there, the lease.
 *
 * Clocks of two hosts are never compared: a process that finds a lease watches by its own clock
 * whether it is renewed. One of this host is not watched, since the caller holds the lock of
 * `lock.ts`, which the kernel has taken from the former holder. A holder that was suspended finds
 * another one's lease when it renews its own, and must end.
 */
import { randomBytes } from 'node:crypto';
import { link, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Clock,
  ignoring,
  LockstepError,
  onDisk,
  renamePatiently,
  scopeOfLocks,
  succeeds,
  systemErrorCode,
  valueIn,
} from '@lockstep/shared';
import { z } from 'zod';

export const leaseName = 'lease.json';

const leaseSchema = z.object({
  /** Random text that identifies the holder of the lease. */
  token: z.string().max(64),
  host: z.string().max(256),
  pid: z.int().min(1),
  /** Processes with the same scope see one another's locks (`kernel-lock.ts`). */
  scope: z.string().max(256),
  /** The inode of the run directory, which a copy of it does not have. */
  inode: z.string().max(64).optional(),
  renewals: z.int().min(0),
});
type LeaseFile = z.infer<typeof leaseSchema>;

const renewEveryMs = 2000;
/**
 * A lease that is not renewed for so long has lost its holder. A shared disk may delay renewals for
 * as long.
 */
const expiresAfterMs = 15_000;
const lookEveryMs = 250;
/** By how much the clocks of two hosts may differ, for `findLeaseHolder`. */
const toleratedSkewMs = 45_000;
/** How often a process tries to take a lease. An attempt fails when another process is quicker. */
const maximumAttempts = 5;

export type Lease = Awaited<ReturnType<typeof acquireLease>>;

interface LeaseOptions {
  readonly clock: Clock;
  readonly warn: (sentence: string) => void;
  /** Replaces, in tests, the `scope` of this process's lease. */
  readonly scope?: string;
}

/**
 * Takes the lease of a run directory, which must exist. Throws `address-in-use`, naming host and
 * process of its holder, or `disk`.
 */
export async function acquireLease(directory: string, { clock, warn, scope }: LeaseOptions) {
  const path = join(directory, leaseName);
  const token = randomBytes(16).toString('hex');
  const host = hostname().slice(0, 256);
  const own: LeaseFile = {
    token,
    host,
    pid: process.pid,
    scope: scope ?? (await scopeOfLocks()) ?? token,
    inode: await inodeOf(directory),
    renewals: 0,
  };
  await onDisk(path, async () => {
    for (let attempt = 1; !(await create(path, own)); attempt += 1) {
      const found = await readIfThere(path);
      if (found === undefined) continue;
      const holder = parse(found);
      if (holder?.scope !== own.scope) await watchUntilExpired(path, found, clock, warn);
      if (attempt === maximumAttempts) throw inUse(path, holder);
      await removeExpired(path, found, token);
    }
  });
  return renewRegularly(path, own, clock, warn);
}

/**
 * The process that holds a run's lease now, for a report. A holder on another host is judged by the
 * lease's time, so by two clocks: nothing but a report may depend on this. A lease that may have
 * been copied with its directory must be renewed within `watchMs`.
 */
export async function findLeaseHolder(
  directory: string,
  watchMs = 2.5 * renewEveryMs,
): Promise<Pick<LeaseFile, 'host' | 'pid'> | undefined> {
  const path = join(directory, leaseName);
  const found = await stat(path).catch(() => undefined);
  const holder = parse((await readIfThere(path).catch(() => undefined)) ?? '');
  if (found === undefined || holder === undefined) return undefined;
  // A holder in a container may have this host's scope, and still no process id here.
  const mayBeDead = holder.scope === (await scopeOfLocks()) && !processExists(holder.pid);
  const limitMs = mayBeDead ? 2 * renewEveryMs : toleratedSkewMs + expiresAfterMs;
  if (Date.now() - found.mtimeMs >= limitMs) return undefined;
  // Some shared disks give each host other inodes, so only a missing renewal proves a copy.
  const mayBeCopy = holder.inode !== undefined && holder.inode !== (await inodeOf(directory));
  if (mayBeCopy && !(await isRenewed(path, holder, watchMs))) return undefined;
  return { host: holder.host, pid: holder.pid };
}

const inodeOf = (directory: string): Promise<string | undefined> =>
  stat(directory, { bigint: true }).then(
    ({ ino }) => String(ino),
    () => undefined,
  );

async function isRenewed(
  path: string,
  { renewals }: LeaseFile,
  withinMs: number,
): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < withinMs; waitedMs += lookEveryMs) {
    await sleep(lookEveryMs);
    const now = parse((await readIfThere(path)) ?? '');
    if (now !== undefined && now.renewals !== renewals) return true;
  }
  return false;
}

function processExists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // EPERM: it belongs to another user.
    return systemErrorCode(error) !== 'ESRCH';
  }
}

function renewRegularly(
  path: string,
  own: LeaseFile,
  clock: Clock,
  warn: (sentence: string) => void,
) {
  let isReleasedOrLost = false;
  let isFailing = false;
  let { renewals } = own;
  let renewing: Promise<void> = Promise.resolve();
  let lose: (error: LockstepError) => void;
  const lost = new Promise<LockstepError>((resolve) => (lose = resolve));
  const renew = async (): Promise<void> => {
    const text = await readIfThere(path);
    // Another process took it for an expired one and is about to put it back, or it was deleted by
    // hand.
    if (text === undefined) return void (await create(path, { ...own, renewals }));
    const holder = parse(text);
    // A lease that cannot be read is being written, by this process before it was killed or by the
    // next holder.
    if (holder !== undefined && holder.token !== own.token) {
      isReleasedOrLost = true;
      return lose(takenOver(path, holder));
    }
    renewals += 1;
    // In place, and closed: a reader on another host, which opens the file anew, sees it on NFS as
    // well.
    await writeFile(path, textOf({ ...own, renewals }), { flag: 'r+' });
  };
  const renewOrWarn = async (): Promise<void> => {
    try {
      await renew();
      isFailing = false;
    } catch (error) {
      if (!isFailing)
        warn(
          `The lock file ${path} cannot be renewed (${(error as Error).message}): the renewal is tried again, and training continues.`,
        );
      isFailing = true;
    }
    if (!isReleasedOrLost) timer = next();
  };
  const next = (): ReturnType<Clock['after']> => {
    const renewal = clock.after(renewEveryMs, () => void (renewing = renewOrWarn()));
    renewal.unref?.();
    return renewal;
  };
  let timer = next();
  return {
    /** Resolves when another coordinator has taken the run directory over: this one must end. */
    lost,
    async release(): Promise<void> {
      isReleasedOrLost = true;
      timer.cancel();
      await renewing;
      const text = await readIfThere(path).catch(() => undefined);
      if (text !== undefined && parse(text)?.token === own.token) await rm(path, { force: true });
    },
  };
}

/**
 * Watches another process's lease until it expires. Throws `address-in-use` if it changes, since
 * its holder then lives.
 */
async function watchUntilExpired(
  path: string,
  first: string,
  clock: Clock,
  warn: (sentence: string) => void,
): Promise<void> {
  warn(
    `Waiting up to ${expiresAfterMs / 1000} s to see whether ${nameOf(parse(first))} still trains the run in ${dirname(path)}.`,
  );
  const deadlineMs = clock.nowMs() + expiresAfterMs;
  while (clock.nowMs() < deadlineMs) {
    await new Promise<void>((resolve) => clock.after(lookEveryMs, resolve));
    const text = await readIfThere(path);
    if (text === undefined) return;
    if (text !== first) throw inUse(path, parse(text));
  }
}

/**
 * Removes an expired lease. If several processes see it expire, only one can rename it. A newer one
 * renamed by mistake is put back.
 */
async function removeExpired(path: string, expired: string, token: string): Promise<void> {
  const aside = join(dirname(path), `.tmp-lease-${token}`);
  if (!(await succeeds(renamePatiently(path, aside), 'ENOENT'))) return;
  if ((await readFile(aside, 'utf8')) !== expired) await linkIfFree(aside, path);
  await rm(aside, { force: true });
}

/** Error codes of file systems without hard links: Azure Files, Google Drive, FAT. */
const linksMissing = ['ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EPERM'];

async function create(path: string, content: LeaseFile): Promise<boolean> {
  const temporary = join(dirname(path), `.tmp-lease-${content.token}-new`);
  await writeFile(temporary, textOf(content));
  try {
    return await linkIfFree(temporary, path);
  } finally {
    await rm(temporary, { force: true });
  }
}

/**
 * Makes the file `from` appear at `to` as well; false if `to` exists. A link appears with all of
 * its content, and NFS refuses a second one reliably. Without links, the new file is empty at
 * first, and counts as somebody's lease until its content follows.
 */
async function linkIfFree(from: string, to: string): Promise<boolean> {
  const linked = link(from, to).catch(async (error: unknown) => {
    if (!linksMissing.includes(systemErrorCode(error) ?? '')) throw error;
    await writeFile(to, await readFile(from), { flag: 'wx' });
  });
  return succeeds(linked, 'EEXIST');
}

async function readIfThere(path: string): Promise<string | undefined> {
  // ESTALE: removed on another host, while NFS still knew it here.
  return ignoring(readFile(path, 'utf8'), 'ENOENT', 'ESTALE');
}

function parse(text: string): LeaseFile | undefined {
  return leaseSchema.safeParse(valueIn(text)).data;
}

function textOf(content: LeaseFile): string {
  return `${JSON.stringify(content)}\n`;
}

function nameOf(holder: LeaseFile | undefined): string {
  return holder === undefined ? 'another process' : `process ${holder.pid} on ${holder.host}`;
}

function inUse(path: string, holder: LeaseFile | undefined): LockstepError {
  const remedy = 'stop it, or choose another --run-dir';
  return new LockstepError(
    'address-in-use',
    `The run directory ${dirname(path)} is in use by ${nameOf(holder)}: ${remedy}.`,
  );
}

function takenOver(path: string, holder: LeaseFile): LockstepError {
  const cause = `was not renewed for ${expiresAfterMs / 1000} s (this process, or its disk, was stalled)`;
  const result = `now belongs to ${nameOf(holder)}: this coordinator ends, and the run goes on there`;
  return new LockstepError(
    'address-in-use',
    `The run directory ${dirname(path)} ${cause}, and ${result}.`,
  );
}
