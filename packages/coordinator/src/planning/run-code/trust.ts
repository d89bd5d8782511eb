/**
 * Decides whether code that a run's config.json names may be executed. A run may come from anybody,
 * and its files are the user's once they are unpacked, so their owner alone proves nothing.
 * docs/guides/security.md has the rule.
 */
import { realpath, stat, writeFile } from 'node:fs/promises';
import { isAbsolute, join, resolve, sep } from 'node:path';
import { cacheFolder, makeDirectory } from '@lockstep/shared';
import { linesOf, parseLine } from '../../storage/disk/line-file.ts';
import { eventsName } from '../../storage/run/line-files.ts';

const trustFolder = (): string => cacheFolder('trusted-code');

/** Windows has no user ids. */
const isOwn = ({ uid }: { readonly uid: number }): boolean => uid === (process.getuid?.() ?? uid);

/**
 * Remembers code that the user has asked to run, by its hash. Without a writable cache folder, the
 * user has to name that code again.
 */
export async function trustCode(hash: string): Promise<void> {
  await makeDirectory(trustFolder())
    .then(() => writeFile(join(trustFolder(), hash), ''))
    .catch(() => {});
}

export interface NamedCode {
  /** The path as config.json has it. */
  readonly path: string;
  /** Undefined if the code cannot be read. */
  readonly hash: string | undefined;
  /** Whether this is the run's own copy, which comes with any run. */
  readonly isCopy?: boolean;
}

export async function isTrusted({ path, hash, isCopy }: NamedCode, run: string): Promise<boolean> {
  const entry = hash && (await stat(join(trustFolder(), hash)).catch(() => undefined));
  if (entry && isOwn(entry)) return true;
  // A relative path, or one through /proc/self/cwd, finds a file that came with the run anywhere.
  if (isCopy === true || !isAbsolute(path) || /^\/(proc|dev\/fd)\//.test(resolve(path)))
    return false;
  const [file, directory] = await Promise.all([realpath(path), realpath(run)]);
  const owner = await stat(file);
  const isBesideRun = !file.startsWith(directory + sep) && (isOwn(owner) || owner.uid === 0);
  return isBesideRun || wasWrittenHere(run);
}

/** By how much the time of an event and that of its file may differ, on a shared disk too. */
const toleranceMs = 60_000;
/** Several times the longest event. */
const tailBytes = 64 * 1024;

/**
 * Whether this user's coordinator has written the run where it is. Copying or unpacking a file gives
 * it a new change time, which then no longer matches its last event.
 */
async function wasWrittenHere(run: string): Promise<boolean> {
  const path = join(run, eventsName);
  const file = await stat(path).catch(() => undefined);
  if (file === undefined || !isOwn(file)) return false;
  let time: unknown;
  for await (const line of linesOf(path, Math.max(0, file.size - tailBytes)))
    time = parseLine(line)?.['time'] ?? time;
  return Math.abs(file.ctimeMs - Date.parse(String(time))) < toleranceMs;
}
