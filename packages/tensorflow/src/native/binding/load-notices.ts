/**
 * Hides two notices that TensorFlow prints while it loads: that oneDNN is on, and that absl's log
 * is not initialized.
 *
 * A static initializer prints them before another one reads TF_CPP_MIN_LOG_LEVEL, so no setting
 * hides them. Standard error therefore passes through a filter during the load. The filter is a
 * process of its own: if the load aborts this process, its last words still appear.
 */
import { loadKoffi, system } from '@lockstep/shared';

const standardError = 2;

/**
 * A program for /bin/sh, with built-in commands only, that copies all other lines to standard
 * error.
 */
const filter = `while IFS= read -r line || [ -n "$line" ]; do
  case $line in
    'WARNING: All log messages before absl::InitializeLog()'* | I*'] oneDNN custom operations are on.'*) ;;
    *) printf '%s\\n' "$line" ;;
  esac
done >&2`;

/**
 * Calls `load`, which must be synchronous, and hides the notices on Linux. With
 * TF_CPP_MIN_LOG_LEVEL=0 the user has asked for them.
 */
export function withoutLoadNotices<Result>(load: () => Result): Result {
  const libc =
    system.isLinux && process.env['TF_CPP_MIN_LOG_LEVEL'] !== '0'
      ? loadKoffi()?.load(null)
      : undefined;
  if (libc === undefined) return load();
  const dup2 = libc.func('int dup2(int, int)');
  const original: unknown = libc.func('int dup(int)')(standardError);
  // Node marks standard error as close-on-exec. A copy has no such mark, so the filter inherits it.
  dup2(original, standardError);
  // In a container without a shell this fails, and the notices appear.
  const pipe: unknown = libc.func('void *popen(str, str)')(filter, 'we');
  if (pipe !== null) dup2(libc.func('int fileno(void *)')(pipe), standardError);
  try {
    return load();
  } finally {
    dup2(original, standardError);
    libc.func('int close(int)')(original);
    // This call waits for the filter, so its lines come before any later ones.
    if (pipe !== null) libc.func('int pclose(void *)')(pipe);
  }
}
