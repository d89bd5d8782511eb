import { isAbsolute, relative, sep } from 'node:path';

/** A path as messages show it: relative if it lies below the working directory, else unchanged. */
export function shortPath(path: string, directory = process.cwd()): string {
  if (!isAbsolute(path)) return path;
  const near = relative(directory, path);
  // On Windows, the path to another drive is absolute.
  if (near === '' || near.split(sep)[0] === '..' || isAbsolute(near)) return path;
  // A command would read a leading dash as a flag.
  return near.startsWith('-') ? `.${sep}${near}` : near;
}
