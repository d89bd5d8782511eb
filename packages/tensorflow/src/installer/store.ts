/**
 * Changes the store. Each of its folders, such as `tensorflow`, is whole and checked: a new one is
 * made beside it, as `tensorflow.tmp-XXXXXX`, and then takes its name. No link is made, since Windows
 * wants a privilege for that.
 */
import { chmod, mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { isAbsolute, join, relative, resolve } from 'node:path';
import {
  freeBytesAt,
  ignoreInGit,
  ignoring,
  isHeldRename,
  type Lease,
  type Logger,
  portablePath,
  renamePatiently,
  sizeText,
  succeeds,
  systemErrorCode,
  temporaryPrefix,
  tryLeaseWithLock,
} from '@lockstep/shared';
import {
  type BuildRecord,
  readRecord,
  type TensorFlowRecord,
} from '../native/store/installation.ts';
import { storeDirectory } from '../native/store/store-directory.ts';
import { Failure } from './failure.ts';

/** Lets `make` fill a new folder and return its record, and then puts that folder in place. */
type Replace = <Kept extends BuildRecord>(
  make: (directory: string) => Promise<Kept>,
) => Promise<Kept>;

/** Runs `work` as the only process that changes the folder `name`. */
export async function exclusively<Result>(
  name: string,
  log: Pick<Logger, 'info'>,
  work: (replace: Replace) => Promise<Result>,
): Promise<Result> {
  const made = await mkdir(storeDirectory(), { recursive: true });
  // The store may lie in anybody's project, and LOCKSTEP_NATIVE_DIR may name a folder with other files.
  await ignoreInGit(storeDirectory(), made === undefined ? [`/${name}`, `/${name}.*`] : ['*']);
  const path = join(storeDirectory(), name);
  const lease = await tryLeaseWithLock(`${path}.lock`, {
    onWatch: (holder, seconds) =>
      log.info(`Waiting up to ${seconds} s to see whether ${holder} still installs ${path}`),
  });
  if ('holder' in lease)
    throw new Failure(`${path} is being installed by ${lease.holder}; wait until that has ended.`);
  try {
    await takeFinished(name);
    await sweep(name);
    return await work((make) => replaceFolder(name, lease, make));
  } finally {
    await lease.release();
  }
}

/** How the names of unfinished and replaced folders begin. */
const temporaryName = (name: string): string => `${name}${temporaryPrefix}`;

const replacedEnding = '-replaced';

/** Puts in place a folder that an earlier command has made and tested, but could not rename. */
async function takeFinished(name: string): Promise<void> {
  for (const each of await readdir(storeDirectory())) {
    if (!each.startsWith(temporaryName(name)) || each.endsWith(replacedEnding)) continue;
    if ((await wholeRecord(each)) === undefined) continue;
    await refuseForeign(name);
    await swap(join(storeDirectory(), each), join(storeDirectory(), name));
  }
}

/** Removes folders that were interrupted or replaced. */
async function sweep(name: string): Promise<void> {
  for (const each of await readdir(storeDirectory()))
    if (each.startsWith(temporaryName(name))) await removeFolder(each);
}

/** What a running worker keeps Windows or NFS from removing goes next time. */
function removeFolder(name: string): Promise<void> {
  return rm(join(storeDirectory(), name), { recursive: true }).catch(() => {});
}

/** Throws if the folder `name` is somebody else's, such as NVIDIA's own `cuda` in /usr/local. */
async function refuseForeign(name: string): Promise<void> {
  const path = join(storeDirectory(), name);
  const names = await ignoring(readdir(path), 'ENOENT').catch(() => [name]);
  if (names === undefined || names.length === 0 || names.includes('build.json')) return;
  throw new Failure(
    `${path} would be replaced, but it has no build.json, as an installation by Lockstep has; move it away, or set LOCKSTEP_NATIVE_DIR to another folder.`,
  );
}

/** The record of a folder, if all its files are there with their sizes. */
export async function wholeRecord(name: string): Promise<TensorFlowRecord | undefined> {
  const record = readRecord(name);
  for (const { path, bytes } of record?.files ?? []) {
    if ((await stat(resolve(storeDirectory(), name, path)).catch(() => undefined))?.size !== bytes)
      return undefined;
  }
  return record;
}

/**
 * Describes files for the record of `directory`. Those within it get relative paths, so that the
 * store can be moved.
 */
export function describeFiles(
  directory: string,
  paths: readonly string[],
): Promise<BuildRecord['files']> {
  return Promise.all(
    paths.map(async (path) => {
      const within = relative(directory, path);
      return {
        path: within.startsWith('..') || isAbsolute(within) ? path : portablePath(within),
        bytes: (await stat(path)).size,
      };
    }),
  );
}

/** If it throws, the folder `name` has not changed. A new one that lacks only its rename is kept. */
async function replaceFolder<Kept extends BuildRecord>(
  name: string,
  lease: Lease,
  make: (directory: string) => Promise<Kept>,
): Promise<Kept> {
  await refuseForeign(name);
  const directory = await mkdtemp(join(storeDirectory(), temporaryName(name)));
  try {
    // mkdtemp's 0700 would keep it from workers of another user. A disk without modes may refuse.
    await ignoring(chmod(directory, 0o755), 'EPERM', 'ENOTSUP');
    const record = await make(directory);
    if (!(await lease.isHeld()))
      throw new Failure(
        'Another installer took over while this one was suspended; run the command again.',
      );
    await writeFile(join(directory, 'build.json'), `${JSON.stringify(record, null, 2)}\n`);
    await swap(directory, join(storeDirectory(), name));
    await sweep(name);
    return record;
  } catch (error) {
    if (!isHeldRename(error) && (await lease.isHeld())) await sweep(name);
    throw error;
  }
}

async function swap(next: string, current: string): Promise<void> {
  const replaced = `${next}${replacedEnding}`;
  const wasThere = await succeeds(renamePatiently(current, replaced), 'ENOENT').catch(
    (cause: unknown) => {
      throw new Failure(
        `${current} cannot be replaced (${systemErrorCode(cause)}); end the programs that use it, and run the command again.`,
        { cause },
      );
    },
  );
  try {
    await renamePatiently(next, current);
  } catch (error) {
    if (wasThere) await renamePatiently(replaced, current);
    if (!isHeldRename(error)) throw error;
    throw new Failure(
      `${next} is complete, but another program, such as a virus scanner, keeps it from being renamed (${systemErrorCode(error)}); close that program, and run the command again, which takes this folder.`,
      { cause: error },
    );
  }
}

export async function checkSpace(bytes: number): Promise<void> {
  const freeBytes = await freeBytesAt(storeDirectory());
  if (freeBytes >= bytes) return;
  const problem = `${storeDirectory()} has ${sizeText(freeBytes)} free and ${sizeText(bytes)} are needed`;
  throw new Failure(`${problem}; free some space, or set LOCKSTEP_NATIVE_DIR to another disk.`);
}
