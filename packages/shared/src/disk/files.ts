/**
 * Files and directories that are either whole or absent, and disk errors as sentences. The names of
 * unfinished ones begin with `.tmp-`.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { type FileHandle, mkdir, open, readdir, rm, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { type Clock, systemClock } from '../program/clock.ts';
import { LockstepError } from '../program/errors.ts';
import { isHeldRename, renamePatiently, renamePatientlySync } from '../program/rename.ts';
import { system, unixAdvice } from '../program/system.ts';

export const temporaryPrefix = '.tmp-';
const replacedPrefix = `${temporaryPrefix}replaced-`;
const removedPrefix = `${temporaryPrefix}removed-`;
/** An empty file `.tmp-finished-x` says that `.tmp-x` is whole, and lacks only its rename. */
const finishedPrefix = `${temporaryPrefix}finished-`;

export const isTemporary = (name: string): boolean => name.startsWith(temporaryPrefix);

/**
 * Turns errors of the operating system into LockstepError `disk`, naming `path`. Other errors pass.
 */
export async function onDisk<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw diskError(error, path);
  }
}

/** LockstepError `disk` for an error of the operating system; otherwise the error itself. */
export function diskError(error: unknown, path: string): unknown {
  const code = systemErrorCode(error);
  if (code === undefined) return error;
  if (isHeldRename(error))
    return new LockstepError(
      'disk',
      `Cannot use ${path}: another program, such as a virus scanner, keeps ${(error as NodeJS.ErrnoException).path} from being renamed (${code}). Close that program, or use another disk.`,
      { cause: error },
    );
  const [, verb, problem, advice] = problems.find(([codes]) => codes.test(code))!;
  return new LockstepError('disk', `Cannot ${verb} ${path}: ${problem} (${code}). ${advice}.`, {
    cause: error,
  });
}

/**
 * Resolves with undefined if work on files fails with one of these error codes, such as `ENOENT`.
 * Other errors pass.
 */
export async function ignoring<T>(
  work: Promise<T>,
  ...codes: readonly string[]
): Promise<T | undefined> {
  return work.catch((error: unknown) => {
    if (codes.includes(systemErrorCode(error) ?? '')) return undefined;
    throw error;
  });
}

/**
 * Whether work on files succeeds; false if it fails with one of these error codes. Other errors
 * pass.
 */
export async function succeeds(
  work: Promise<unknown>,
  ...codes: readonly string[]
): Promise<boolean> {
  const succeeded = work.then(() => true);
  return (await ignoring(succeeded, ...codes)) === true;
}

/**
 * The code of an error of the operating system, such as `ENOSPC`; undefined for any other error.
 */
export function systemErrorCode(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error) || !('errno' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

const move = 'choose another --run-dir';
/** Windows answers EPERM also for a file that is open elsewhere. */
const forbidden =
  system.api === 'posix'
    ? (['this user has no permission', `Change its owner or mode, or ${move}`] as const)
    : ([
        'another program holds it, or this user has no permission',
        `Close that program, or ${move}`,
      ] as const);
/**
 * Parts of error messages, by the operating system's error code: a verb, the problem and the
 * advice.
 */
const problems = [
  [/^(ENOSPC|EDQUOT)$/, 'write', 'the disk is full', 'Free space there'],
  [/^EROFS$/, 'write', 'its file system is read-only', `Mount it writable, or ${move}`],
  [/^EBUSY$/, 'use', 'another program holds it', `Close that program, or ${move}`],
  [/^(EACCES|EPERM)$/, 'use', ...forbidden],
  [/^EIO$/, 'use', 'the disk reports an input/output error', `Check the disk, or ${move}`],
  [
    /^(EMFILE|ENFILE)$/,
    'open',
    'too many open files',
    unixAdvice('Raise the limit (ulimit -n)', 'End other programs'),
  ],
  [
    /^EFBIG$/,
    'write',
    'a file is larger than allowed',
    `${unixAdvice('Raise the limit (ulimit -f)', 'Format the disk with NTFS')}, or ${move}`,
  ],
  [
    /^(ENOTDIR|EEXIST)$/,
    'use',
    'there is a file where a directory is needed',
    `Move it away, or ${move}`,
  ],
  [/^ENOENT$/, 'use', 'it, or its folder, is gone', `Put it back, or ${move}`],
  [/^/, 'use', 'the operating system reports an error', `Remove the cause, or ${move}`],
] as const;

/**
 * Makes a directory and its parents, so that they survive power loss. Resolves with the outermost
 * that was made; undefined if all were there. Throws `disk`.
 */
export async function makeDirectory(path: string): Promise<string | undefined> {
  return onDisk(path, () => makeWithParents(resolve(path)));
}

/**
 * Makes a directory with its parents. Node's `recursive` never ends in a directory that takes no
 * others, as /proc.
 */
async function makeWithParents(path: string): Promise<string | undefined> {
  if (await isDirectory(path)) return undefined;
  const firstMade = dirname(path) === path ? undefined : await makeWithParents(dirname(path));
  try {
    await mkdir(path);
  } catch (error) {
    const code = systemErrorCode(error);
    if (code === 'ENOENT')
      throw new LockstepError(
        'disk',
        `Cannot create ${path}: the file system of ${dirname(path)} does not allow new directories. Choose a directory on a disk.`,
      );
    // Another process was faster.
    if (code !== 'EEXIST' || !(await stat(path)).isDirectory()) throw error;
    return firstMade;
  }
  await syncDirectory(dirname(path));
  return firstMade ?? path;
}

export async function isDirectory(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() === true;
}

/**
 * Writes or replaces a file: at every moment `path` is the old file or the whole new one, power
 * loss included.
 */
export async function writeFileAtomically(
  path: string,
  content: Uint8Array | string | AsyncIterable<Uint8Array | string>,
): Promise<void> {
  await throughTemporary(path, async (temporary) => {
    await write(temporary, content);
    await sync(temporary);
  });
  await onDisk(path, () => syncDirectory(dirname(path)));
}

/**
 * As `writeFileAtomically`, but a power loss may damage the file. For thousands of small files that
 * can be made again: flushing each, or handing it to another thread, takes longer than making it.
 */
export async function writeFileUnflushed(
  path: string,
  content: Uint8Array | string,
): Promise<void> {
  await throughTemporary(path, (file) => writeFileSync(file, content), renamePatientlySync);
  // Lets the event loop handle signals.
  await setImmediate();
}

interface WriteOptions {
  /** Called when the operating system has the contents of all files. */
  readonly taken?: () => void;
  /** If it is aborted, the directory does not come into place. */
  readonly signal?: AbortSignal;
  /** Adds further files to the directory, after `taken`. */
  readonly complete?: (directory: string) => Promise<void>;
}

/**
 * Writes a directory of files, replacing whatever is at `path`. A replaced directory is moved aside
 * only when the new one is complete on disk; `sweepTemporaries` moves it back if the process died
 * between the two renames. If a reader keeps the new one from its name, it stays, and
 * `sweepTemporaries` puts it in place.
 */
export async function writeDirectoryAtomically(
  path: string,
  files: ReadonlyMap<string, Uint8Array>,
  { taken, signal, complete }: WriteOptions = {},
): Promise<void> {
  const make = async (temporary: string): Promise<void> => {
    await removeAll(markOf(path));
    await removeAll(temporary);
    await mkdir(temporary);
    for (const [name, content] of files) await write(join(temporary, name), content);
    taken?.();
    await complete?.(temporary);
    // What `complete` has copied may be a folder, or read-only.
    for (const entry of await readdir(temporary, { withFileTypes: true }))
      if (entry.isFile()) await ignoring(sync(join(temporary, entry.name)), 'EACCES');
    await syncDirectory(temporary);
    signal?.throwIfAborted();
  };
  await throughTemporary(path, make, (temporary) =>
    putInPlace(temporary, path).catch(async (error: unknown) => {
      if (isHeldRename(error)) await markAsFinished(path).catch(() => {});
      throw error;
    }),
  );
}

/**
 * A temporary path for a cache, in which processes write without a lock. A process id would not set
 * it apart: containers that share the cache have the same ones.
 */
export const ownTemporaryOf = (path: string): string =>
  `${path}.${randomBytes(6).toString('hex')}.incomplete`;

const temporaryOf = (path: string): string =>
  join(dirname(path), `${temporaryPrefix}${basename(path)}`);
const markOf = (path: string): string => join(dirname(path), `${finishedPrefix}${basename(path)}`);

/** The paths in a directory whose temporaries are marked as finished. */
async function listFinished(directory: string): Promise<string[]> {
  return (await readdir(directory))
    .filter((name) => name.startsWith(finishedPrefix))
    .map((name) => join(directory, name.slice(finishedPrefix.length)));
}

/** Only the newest one of a directory is kept, or a disk that refuses every rename would fill up. */
async function markAsFinished(path: string): Promise<void> {
  const older = await listFinished(dirname(path));
  await write(markOf(path), '');
  for (const each of older) {
    await removeAll(markOf(each));
    await removeAll(temporaryOf(each));
  }
}

/**
 * Has `make` write a file or a folder at a temporary path, and renames that to `path`. After a
 * failure it is removed, unless it lacks only its rename. Throws `disk`.
 */
export async function throughTemporary(
  path: string,
  make: (temporary: string) => Promise<void> | void,
  rename: (from: string, to: string) => Promise<void> | void = renamePatiently,
  temporary = temporaryOf(path),
): Promise<void> {
  await onDisk(path, async () => {
    try {
      await make(temporary);
      await rename(temporary, path);
    } catch (error) {
      // The first error is reported. What is left over is removed at the next start.
      if (!isHeldRename(error)) await removeAll(temporary).catch(() => {});
      throw error;
    }
  });
}

async function putInPlace(temporary: string, path: string): Promise<void> {
  const replaced = join(dirname(path), `${replacedPrefix}${basename(path)}`);
  await removeAll(replaced);
  const hadOld = await succeeds(renamePatiently(path, replaced), 'ENOENT');
  try {
    await renamePatiently(temporary, path);
  } catch (error) {
    if (hadOld) await renamePatiently(replaced, path);
    throw error;
  }
  await syncDirectory(dirname(path));
  if (hadOld) await removeAll(replaced);
}

/** Deletes a directory, if it exists, so that its path never holds only a part of it. */
export async function removeDirectory(path: string): Promise<void> {
  const removed = join(dirname(path), `${removedPrefix}${basename(path)}`);
  await onDisk(path, async () => {
    await removeAll(removed);
    if (!(await succeeds(renamePatiently(path, removed), 'ENOENT'))) return;
    await syncDirectory(dirname(path));
    await removeAll(removed);
  });
}

/**
 * Removes what a killed process left unfinished in a directory, and puts in place what is finished.
 * Only for the process that holds the run directory's lock.
 */
export async function sweepTemporaries(directory: string): Promise<void> {
  await onDisk(directory, async () => {
    for (const path of await listFinished(directory))
      if (await isDirectory(temporaryOf(path))) await putInPlace(temporaryOf(path), path);
    const names = await readdir(directory);
    for (const name of names.filter(isTemporary)) {
      const wanted = name.startsWith(replacedPrefix) ? name.slice(replacedPrefix.length) : '';
      if (wanted !== '' && !names.includes(wanted))
        await renamePatiently(join(directory, name), join(directory, wanted));
      else await removeAll(join(directory, name));
    }
  });
}

/**
 * Maps each name in a directory to the path of its content, as `sweepTemporaries` would leave them.
 * Changes nothing, so any process may use it.
 */
export async function locateEntries(directory: string): Promise<Map<string, string>> {
  const names = await readdir(directory);
  const paths = new Map<string, string>();
  for (const name of names)
    if (!isTemporary(name)) paths.set(name, join(directory, name));
    else if (name.startsWith(replacedPrefix) && !names.includes(name.slice(replacedPrefix.length)))
      paths.set(name.slice(replacedPrefix.length), join(directory, name));
  for (const path of await listFinished(directory))
    if (await isDirectory(temporaryOf(path))) paths.set(basename(path), temporaryOf(path));
  return paths;
}

export async function withFile<T>(
  path: string,
  flags: string,
  work: (file: FileHandle) => Promise<T>,
): Promise<T> {
  const file = await open(path, flags);
  try {
    return await work(file);
  } finally {
    await file.close();
  }
}

/**
 * Writes a file, with its content in one piece: after each piece, it would wait until the main
 * thread has time.
 */
async function write(
  path: string,
  content: Uint8Array | string | AsyncIterable<Uint8Array | string>,
): Promise<void> {
  await withFile(path, 'w', async (file) => {
    let position = 0;
    for await (const piece of typeof content === 'string' || content instanceof Uint8Array
      ? [content]
      : content) {
      const bytes = typeof piece === 'string' ? Buffer.from(piece) : piece;
      await writeAt(file, bytes, position);
      position += bytes.length;
    }
  });
}

export async function writeAt(file: FileHandle, bytes: Uint8Array, start: number): Promise<void> {
  for (let done = 0; done < bytes.length;)
    done += (await file.write(bytes, done, bytes.length - done, start + done)).bytesWritten;
}

/** The most bytes that Linux reads from a file in one call. */
const maximumReadBytes = 2 ** 30;

/** Reads a file from byte `start` up to byte `end`; fewer bytes if the file ends before. */
export async function readAt(file: FileHandle, start: number, end: number): Promise<Buffer> {
  // Not from Node's pool, which would stay in memory as long as these bytes do.
  const bytes = Buffer.from(new ArrayBuffer(end - start));
  let done = 0;
  for (let read = 1; read > 0 && done < bytes.length; done += read)
    read = (
      await file.read(bytes, done, Math.min(bytes.length - done, maximumReadBytes), start + done)
    ).bytesRead;
  return bytes.subarray(0, done);
}

/**
 * Makes the content of a file survive power loss. Linux also reports here what it could not write
 * since the file was closed.
 */
export async function sync(path: string): Promise<void> {
  await withFile(path, 'r+', (file) => file.sync());
}

/**
 * Makes the names in a directory survive power loss, where that is possible: some file systems
 * (network, FUSE) cannot, and a user may be allowed to write to a directory but not to open it.
 */
export async function syncDirectory(path: string): Promise<void> {
  if (!system.syncsDirectories) return;
  const synced = withFile(path, 'r', (directory) => directory.sync());
  await ignoring(synced, 'EINVAL', 'ENOTSUP', 'ENOSYS', 'EACCES');
}

function removeAll(path: string): Promise<void> {
  // A disk of Windows refuses to remove a directory until the last reader has closed the files in it.
  return rm(path, { recursive: true, force: true, maxRetries: system.renameWaitsMs.length });
}

/**
 * Pauses between attempts to write to a disk that fails. Some schedulers kill a program 30 seconds
 * after they have asked it to stop.
 */
const waitsMs = [1000, 2000, 4000, 8000];

/**
 * Repeats work on files a few times if it fails with `disk`: somebody may make room. `logLine` is
 * called before each pause.
 */
export async function persistently<T>(
  work: () => Promise<T>,
  logLine: (sentence: string) => void,
  clock: Clock = systemClock,
): Promise<T> {
  for (const waitMs of waitsMs) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof LockstepError) || error.code !== 'disk') throw error;
      logLine(`${error.message} Trying again in ${waitMs / 1000} s.`);
      await new Promise<void>((resolve) => clock.after(waitMs, resolve));
    }
  }
  return work();
}
