/**
 * Lets only one process change something among all hosts and containers that share its disk: the
 * holder renews a file there, the lease.
 *
 * Clocks of two hosts are never compared, and process ids decide nothing: a process that finds a
 * lease watches by its own clock whether it is renewed. One of its own scope is not watched, since
 * it has the lock (`kernel-lock.ts`) that the kernel has taken from the former holder. A holder that
 * was suspended finds another one's lease in place of its own, and must stop.
 */
import { randomBytes } from 'node:crypto';
import { link, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { processExists } from '../machine/process-exists.ts';
import { sha256 } from '../numbers/sha256.ts';
import { type Clock, systemClock } from '../program/clock.ts';
import { renamePatiently } from '../program/rename.ts';
import { ignoring, succeeds, systemErrorCode } from './files.ts';
import { valueIn } from './json.ts';
import { scopeOfLocks, tryKernelLock } from './kernel-lock.ts';

const leaseSchema = z.object({
  /** Random text that identifies the holder of the lease. */
  token: z.string().max(64),
  host: z.string().max(256),
  pid: z.int().min(1),
  /** Processes with the same scope see one another's locks (`kernel-lock.ts`). */
  scope: z.string().max(256),
  /** The inode of the lease's folder, which a copy of it does not have. */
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
/** By how much the clocks of two hosts may differ, for `findHolderOfLease`. */
const toleratedSkewMs = 45_000;
/** How often a process tries to take a lease. An attempt fails when another process is quicker. */
const maximumAttempts = 5;

export type Lease = ReturnType<typeof renewRegularly>;
/** `holder` names a process, with its host. */
type Attempt = Lease | { readonly holder: string };

interface LeaseOptions {
  readonly clock?: Clock;
  /** Called before another process's lease is watched, for at most so many seconds. */
  readonly onWatch: (holder: string, seconds: number) => void;
  /** Called when renewals begin to fail. They are tried again. */
  readonly onFailure?: (error: Error) => void;
}

/**
 * Takes the lease at `path` together with a lock, so that a holder that was killed on this host is
 * replaced at once. Its folder must exist. Throws errors of the operating system.
 */
export async function tryLeaseWithLock(path: string, options: LeaseOptions): Promise<Attempt> {
  // Not the path: containers may have one folder at two paths, and two folders at one.
  const { dev, ino } = await stat(dirname(path), { bigint: true });
  const name = `lockstep-${sha256(`${dev} ${ino} ${basename(path)}`)}`;
  // Without the lock, which a suspended process may have, every lease is watched.
  const tried = await tryKernelLock(name, '').catch(() => undefined);
  const lock = tried !== undefined && 'release' in tried ? tried : undefined;
  let lease: Attempt | undefined;
  try {
    const scope = lock && (await scopeOfLocks().catch(() => undefined));
    lease = await tryLease(path, scope && sha256(`${scope} ${name}`), options);
  } finally {
    if (lease === undefined || 'holder' in lease) await lock?.release();
  }
  if ('holder' in lease) return lease;
  const held = lease;
  const release = async (): Promise<void> => {
    try {
      await held.release();
    } finally {
      await lock?.release();
    }
  };
  return { ...held, release };
}

/**
 * Takes the lease at `path`, unless its holder lives. `scope`: that of a lock which the caller holds,
 * and which every holder of this scope has held. Throws errors of the operating system.
 */
export async function tryLease(
  path: string,
  scope: string | undefined,
  { clock = systemClock, onWatch, onFailure }: LeaseOptions,
): Promise<Attempt> {
  const token = randomBytes(16).toString('hex');
  const host = hostname().slice(0, 256);
  const own: LeaseFile = {
    token,
    host,
    pid: process.pid,
    scope: scope ?? token,
    inode: await inodeOf(dirname(path)),
    renewals: 0,
  };
  for (let attempt = 1; !(await create(path, own)); attempt += 1) {
    const found = await readIfThere(path);
    if (found === undefined) continue;
    const holder = parse(found);
    if (holder?.scope !== own.scope) {
      onWatch(nameOf(holder), expiresAfterMs / 1000);
      const renewed = await watchUntilExpired(path, found, clock);
      if (renewed !== undefined) return { holder: nameOf(parse(renewed)) };
    }
    if (attempt === maximumAttempts) return { holder: nameOf(holder) };
    await removeExpired(path, found, token);
  }
  return renewRegularly(path, own, clock, onFailure);
}

/**
 * The process that holds a lease now, for a report. A holder on another host is judged by the
 * lease's time, so by two clocks: nothing but a report may depend on this. A lease that may have
 * been copied with its directory must be renewed within `watchMs`.
 */
export async function findHolderOfLease(
  path: string,
  watchMs = 2.5 * renewEveryMs,
): Promise<Pick<LeaseFile, 'host' | 'pid'> | undefined> {
  const found = await stat(path).catch(() => undefined);
  const holder = parse((await readIfThere(path).catch(() => undefined)) ?? '');
  if (found === undefined || holder === undefined) return undefined;
  // A holder in a container may have this host's scope, and still no process id here.
  const mayBeDead = holder.scope === (await scopeOfLocks()) && !processExists(holder.pid);
  const limitMs = mayBeDead ? 2 * renewEveryMs : toleratedSkewMs + expiresAfterMs;
  if (Date.now() - found.mtimeMs >= limitMs) return undefined;
  // Some shared disks give each host other inodes, so only a missing renewal proves a copy.
  const mayBeCopy = holder.inode !== undefined && holder.inode !== (await inodeOf(dirname(path)));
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

function renewRegularly(
  path: string,
  own: LeaseFile,
  clock: Clock,
  onFailure: LeaseOptions['onFailure'],
) {
  let isReleasedOrLost = false;
  let isFailing = false;
  let wasMissing = false;
  let { renewals } = own;
  let renewing: Promise<void> = Promise.resolve();
  let lose: (holder: string) => void;
  const lost = new Promise<string>((resolve) => (lose = resolve));
  const renew = async (): Promise<void> => {
    const text = await readIfThere(path);
    wasMissing ||= text === undefined;
    // Another process took it for an expired one and is about to put it back, or it was deleted by
    // hand.
    if (text === undefined) return void (await create(path, { ...own, renewals }));
    const holder = parse(text);
    // A lease that cannot be read is being written, by this process before it was killed or by the
    // next holder.
    if (holder !== undefined && holder.token !== own.token) {
      isReleasedOrLost = true;
      return lose(nameOf(holder));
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
      if (!isFailing) onFailure?.(error as Error);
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
  const isOwn = async (): Promise<boolean> =>
    parse((await readIfThere(path)) ?? '')?.token === own.token;
  return {
    /** Resolves with the name of a process that has taken the lease over. */
    lost,
    /**
     * Whether it has been held without a break. While this process was suspended, another may have
     * taken the lease, and released it.
     */
    isHeld: async (): Promise<boolean> => (await isOwn()) && !wasMissing,
    release: async (): Promise<void> => {
      isReleasedOrLost = true;
      timer.cancel();
      await renewing;
      if (await isOwn().catch(() => false)) await rm(path, { force: true });
    },
  };
}

/**
 * Watches another process's lease until it expires. Returns its new text if it changes, since
 * its holder then lives.
 */
async function watchUntilExpired(
  path: string,
  first: string,
  clock: Clock,
): Promise<string | undefined> {
  const deadlineMs = clock.nowMs() + expiresAfterMs;
  while (clock.nowMs() < deadlineMs) {
    await new Promise<void>((resolve) => clock.after(lookEveryMs, resolve));
    const text = await readIfThere(path);
    if (text !== first) return text;
  }
  return undefined;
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
  try {
    await writeFile(temporary, textOf(content));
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
