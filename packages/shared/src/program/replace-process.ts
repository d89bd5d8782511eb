import { loadKoffi } from './koffi.ts';
import { system } from './system.ts';

/** Command of fcntl that sets the flags of a file descriptor, from <fcntl.h>. */
const F_SETFD = 2;
const standardStreams = [0, 1, 2];

export const canReplaceProcess = (): boolean => system.api !== 'win32' && loadKoffi() !== undefined;

/**
 * Starts this program again in the same process, with other environment variables, for libraries
 * that read them only while they load. Returns only if the system refuses, or koffi has no binary
 * for it. Node has such a function from release 22 on.
 */
export function replaceProcess(environment: NodeJS.ProcessEnv): void {
  const library = loadKoffi()?.load(null);
  if (library === undefined) return;
  // On Apple's arm64, a variadic argument lies on the stack, and a fixed one in a register.
  const fcntl = library.func('int fcntl(int, int, ...)');
  const execve = library.func('int execve(const char *, const char **, const char **)');
  // By default Node lets terminals close here.
  for (const descriptor of standardStreams) fcntl(descriptor, F_SETFD, 'int', 0);
  const variables = Object.entries(environment).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${value}`],
  );
  const words = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  execve(process.execPath, [...words, null], [...variables, null]);
}
