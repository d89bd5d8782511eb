/** Errors about data, with the code `data-invalid`. */
import type { Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { LockstepError, unixAdvice } from '@lockstep/shared';

/**
 * Throws an error for data that cannot be used. The sentence says what is wrong, where, and what to
 * do.
 */
export function refuseData(sentence: string, cause?: unknown): never {
  throw new LockstepError('data-invalid', sentence, { cause });
}

/** The error for data that can be read, and is not what a recipe asks for. */
export class UnfitDataError extends LockstepError {
  constructor(sentence: string) {
    super('data-invalid', sentence);
  }
}

/** Throws the error for data that does not fit a recipe. */
export function refuseForRecipe(sentence: string): never {
  throw new UnfitDataError(sentence);
}

/** A function, since the exported page has this file too, and no system to ask for advice. */
const reasons = (): Readonly<Record<string, string>> => ({
  ENOENT: 'there is no such file',
  ENOTDIR: 'a part of the path is not a directory',
  EACCES: 'this user has no permission to read it',
  EIO: 'the disk reports an input/output error',
  EMFILE: `too many files are open${unixAdvice(' (raise ulimit -n)')}`,
});

/**
 * Throws the error for a file that the operating system could not read. `flag` names the option
 * that gave the path.
 */
export function unreadable(path: string, cause: unknown, flag = '--data'): never {
  const reason = reasons()[(cause as NodeJS.ErrnoException).code ?? ''] ?? (cause as Error).message;
  refuseData(
    `${path}: the data cannot be read: ${reason}. Check the path given to ${flag}.`,
    cause,
  );
}

/** Returns the result of `read`, which reads from the file `path`. */
export function readingFrom<T>(path: string, read: () => T, flag?: string): T {
  try {
    return read();
  } catch (cause) {
    return unreadable(path, cause, flag);
  }
}

/** Returns what `stat` says of a path. Throws `data-invalid` if there is nothing. */
export const checkPath = (path: string, flag?: string): Promise<Stats> =>
  stat(path).catch((cause: unknown) => unreadable(path, cause, flag));

/** For `catch`: returns an error that is meant for the user, and throws all others. */
export function asRefusal(error: unknown): LockstepError {
  if (error instanceof LockstepError) return error;
  throw error;
}

/** Joins names for a message. Shows nine of more than ten. */
export function shortList(names: readonly string[]): string {
  return names.length <= 10 ? names.join(', ') : `${names.slice(0, 9).join(', ')}, ...`;
}
