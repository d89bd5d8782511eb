/**
 * A model's place on disk, in the layout of huggingface_hub
 * (https://huggingface.co/docs/huggingface_hub/guides/manage-cache), so that each finds what the
 * other has fetched:
 *
 *     models--OWNER--NAME/blobs/HASH               the contents of files
 *                         snapshots/COMMIT/FILE    symbolic links to blobs
 *                         refs/BRANCH              the commit that a branch or tag had last
 *                         .no_exist/COMMIT/FILE    empty: the commit has no such file
 *
 * A model whose commit is not known lies in a plain folder of Lockstep's own cache.
 */
import {
  constants,
  copyFile,
  link,
  readFile,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import {
  exists,
  LockstepError,
  makeDirectory,
  ownTemporaryOf,
  systemErrorCode,
  throughTemporary,
} from '@lockstep/shared';
import { hasHash } from './file-hash.ts';
import type { Settings } from './settings.ts';
import { defaultRevision, isCommit, type Source } from './source.ts';

export function openCache({ name, revision }: Source, { cache, plainCache }: Settings) {
  const root = join(cache, `models--${name.replace('/', '--')}`);
  const ref = join(root, 'refs', revision);
  const plainFolder = join(
    plainCache,
    revision === defaultRevision ? name : `${name}@${encodeURIComponent(revision)}`,
  );
  const blobOf = (hash: string): string => join(root, 'blobs', hash);
  const missingMark = (commit: string, file: string): string =>
    join(root, '.no_exist', commit, file);

  async function lastCommit(): Promise<string | undefined> {
    const commit = (await readFile(ref, 'utf8').catch(() => '')).trim();
    return isCommit(commit) ? commit : undefined;
  }

  return {
    blobOf,
    lastCommit,
    folderOf: (commit: string | undefined): string =>
      commit === undefined ? plainFolder : join(root, 'snapshots', commit),
    isMissing: (commit: string, file: string): Promise<boolean> =>
      exists(missingMark(commit, file)),
    noteMissing: (commit: string, file: string): Promise<void> =>
      writeNote(missingMark(commit, file), ''),
    async noteCommit(commit: string): Promise<void> {
      if ((await lastCommit()) !== commit) await writeNote(ref, commit);
    },
    /**
     * Makes a blob of the file in the plain folder, if that has the hash. The file stays: stored
     * runs name their tokenizer by its path.
     */
    async adopt(file: string, hash: string): Promise<void> {
      const plain = join(plainCache, name, file);
      if (!(await exists(plain)) || !(await hasHash(plain, hash))) return;
      await placeAtomically(blobOf(hash), (temporary) => linkOrCopy(plain, temporary));
    },
    /**
     * Shows a blob at `path` in a snapshot. Windows allows symbolic links only to some users, and
     * some file systems have none.
     */
    async link(hash: string, path: string): Promise<void> {
      const blob = blobOf(hash);
      await placeAtomically(path, (temporary) =>
        symlink(relative(dirname(path), blob), temporary)
          // Wine reports success, and makes none.
          .then(() => stat(temporary))
          .then(
            () => {},
            () => linkOrCopy(blob, temporary),
          ),
      );
    },
  };
}

async function linkOrCopy(from: string, to: string): Promise<void> {
  await link(from, to).catch(() => copyFile(from, to, constants.COPYFILE_FICLONE));
}

/** Has `make` write a file, as other processes may at the same time, and renames it to `path`. */
async function placeAtomically(
  path: string,
  make: (temporary: string) => Promise<void>,
): Promise<void> {
  const temporary = ownTemporaryOf(path);
  await makeDirectory(dirname(path));
  try {
    await throughTemporary(path, make, undefined, temporary);
  } finally {
    await rm(temporary, { force: true });
  }
}

/**
 * Writes a file that only saves a later request. A cache that is shared may be read-only, and still
 * have the whole model.
 */
async function writeNote(path: string, text: string): Promise<void> {
  await placeAtomically(path, (temporary) => writeFile(temporary, text)).catch(() => {});
}

/**
 * The sentence for a cache that cannot be written; other errors are returned as they are.
 * `variable` moves that cache.
 */
export function cacheError(error: unknown, path: string, variable: string): unknown {
  const cause =
    error instanceof LockstepError && error.code === 'disk' ? (error.cause ?? error) : error;
  const code = systemErrorCode(cause);
  if (cause instanceof LockstepError ? cause.code !== 'disk' : code === undefined) return error;
  const problem =
    code === 'ENOSPC' || code === 'EDQUOT'
      ? `the disk is full (${code})`
      : (cause as Error).message;
  return new LockstepError(
    'disk',
    `Cannot write ${path}: ${problem}. Make room there, or set ${variable} to a folder elsewhere.`,
    {
      cause,
    },
  );
}
