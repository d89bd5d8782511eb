import { appendFile, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring, onDisk } from './files.ts';

/**
 * Keeps `git add` from taking files of a directory, by adding patterns to its .gitignore. Lines that
 * the file has stay. The pattern `*` is only for a directory that Lockstep has made. Throws `disk`.
 */
export async function ignoreInGit(directory: string, patterns: readonly string[]): Promise<void> {
  const path = join(directory, '.gitignore');
  const text = await onDisk(path, () => ignoring(readFile(path, 'utf8'), 'ENOENT'));
  const lines = (text ?? '').split(/\r?\n/);
  const missing = patterns.filter((pattern) => !lines.includes(pattern));
  if (missing.length === 0 || lines.includes('*')) return;
  const added = `${lines.at(-1) === '' ? '' : '\n'}${missing.join('\n')}\n`;
  try {
    // Appending loses nothing of another process that adds its patterns at the same time.
    await onDisk(path, () => appendFile(path, added));
  } catch (error) {
    // On a full disk, the new file is there, and empty.
    if (text === undefined) await ignoring(rm(path), 'ENOENT');
    throw error;
  }
}

/** The pattern of .gitignore that matches exactly the file of this name. */
export const gitPatternOf = (name: string): string => `/${name.replaceAll(/[\\*?[ ]/g, '\\$&')}`;
