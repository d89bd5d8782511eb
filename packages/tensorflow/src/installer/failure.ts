/** The one kind of error that `lockstep-native` shows a person: a sentence. */
import { LockstepError, stackOf } from '@lockstep/shared';

/** An error that says in one sentence what is wrong and what to do. */
export class Failure extends Error {
  override readonly name = 'Failure';
}

const denied = (where: string): string =>
  `Permission denied${where}; give this user the right to write there, or set LOCKSTEP_NATIVE_DIR to a folder it owns.`;

const fileSentences: Readonly<Record<string, (where: string) => string>> = {
  ENOSPC: (where) => `The disk is full${where}; free some space and run the command again.`,
  EDQUOT: (where) =>
    `The disk quota is used up${where}; free some space and run the command again.`,
  EACCES: denied,
  EPERM: denied,
  EROFS: (where) =>
    `The file system is read-only${where}; set LOCKSTEP_NATIVE_DIR to a folder that can be written.`,
};

/**
 * The sentence for any error. A programmer's error keeps its stack, because a sentence would hide
 * where it is.
 */
export function sentenceFor(error: unknown): string {
  if (error instanceof Failure || error instanceof LockstepError) return error.message;
  const { code = '', path } = error as NodeJS.ErrnoException;
  return fileSentences[code]?.(path === undefined ? '' : ` at ${path}`) ?? stackOf(error);
}
