/** Removes the checkpoints that a run does not keep (`thinning.ts`). One call at a time. */
import { join } from 'node:path';
import { exists, type Logger, removeDirectory } from '@lockstep/shared';
import { saveForeignFiles } from './foreign-files.ts';
import { compareNames, keepFileName, stepName, stepOf } from './name.ts';
import { checkpointNames, isUsable } from './read.ts';
import { choosePruned } from './thinning.ts';

export interface SetAsidePart {
  /** Its path within the run directory. */
  readonly name: string;
  readonly bytes: number;
  remove(): Promise<void>;
}

/** What else a run stores, beside its own checkpoints on the disk. */
export interface Surroundings {
  readonly setAside?: () => Promise<readonly SetAsidePart[]>;
  /** The names of the checkpoints in the mirror. */
  readonly mirrored?: () => readonly string[];
  readonly log?: Pick<Logger, 'info' | 'warn'>;
}

interface Retention extends Surroundings {
  readonly keep: number;
  readonly olderBytes: number;
  readonly freeBytes: (path: string) => Promise<number>;
}

export function createPruner(
  directory: string,
  { keep, olderBytes, freeBytes, setAside, mirrored, log }: Retention,
) {
  /** Checkpoints that this process wrote or has read in full, whose weights need not be read again. */
  const checked = new Set<string>();
  const pinned: string[] = [];
  /** Checkpoints that would have been removed if they were not pinned. */
  const overdue = new Set<string>();
  /** The checkpoints and the parts of set-aside/ that the mirror is to remove too. */
  const unwanted = new Set<string>();

  async function remove(name: string): Promise<void> {
    if (pinned.includes(name)) return void overdue.add(name);
    await saveForeignFiles(join(directory, name), log);
    await removeDirectory(join(directory, name));
    checked.delete(name);
    overdue.delete(name);
  }
  async function prune(
    current: string,
    checkpointBytes: number,
    spare: ((names: readonly string[]) => readonly number[]) | undefined,
    isFull = false,
  ): Promise<void> {
    const onDisk = await checkpointNames(directory);
    const inMirror = mirrored?.() ?? [];
    const all = [...new Set([...onDisk, ...inMirror])].toSorted((a, b) => compareNames(b, a));
    for (const name of unwanted)
      if (!name.includes('/') && !all.includes(name)) unwanted.delete(name);
    const older = await listOlder(
      directory,
      keep,
      checked,
      all,
      current,
      spare?.(onDisk).map(stepName) ?? [],
    );
    const parts = (await setAside?.()) ?? [];
    const chosen = choosePruned(
      {
        older: older
          .filter((name) => !unwanted.has(name))
          .map((name) => ({ name, isOnDisk: onDisk.includes(name) && !overdue.has(name) })),
        setAside: parts,
        newestStep: stepOf(all[0]),
      },
      { budgetBytes: olderBytes, freeBytes: await freeBytes(directory), checkpointBytes },
      isFull,
    );
    for (const name of chosen.unwanted) unwanted.add(name);
    const expired = parts.map(({ name }) => name).filter((name) => unwanted.has(name));
    if (expired.length > 0)
      log?.info(`Deleting ${expired.join(', ')}, to stay within --keep-older ${olderBytes / 1e9}.`);
    if (chosen.unfitting.length > 0)
      log?.warn(describeShortage(directory, chosen.unfitting, inMirror));
    const goes = (name: string): boolean =>
      unwanted.has(name) || overdue.has(name) || chosen.unfitting.includes(name);
    for (const name of older) if (goes(name) && onDisk.includes(name)) await remove(name);
    for (const part of parts) if (goes(part.name)) await part.remove();
  }
  return {
    prune,
    remove,
    unwanted: (): string[] => [...unwanted],
    noteWritten(name: string): void {
      checked.add(name);
      unwanted.delete(name);
    },
    /** Returns the function that unpins the checkpoint, and says whether it is to be removed now. */
    pin(name: string): () => boolean {
      pinned.push(name);
      return () => {
        pinned.splice(pinned.indexOf(name), 1);
        return overdue.has(name);
      };
    },
  };
}

function describeShortage(
  directory: string,
  names: readonly string[],
  inMirror: readonly string[],
): string {
  const saved = names.filter((name) => inMirror.includes(name));
  const remark =
    saved.length === 0
      ? ''
      : ` The mirror keeps ${saved.join(', ')}, and --resume --step fetches from there.`;
  return `The disk of ${directory} is short of room, so the run deletes ${names.join(', ')}. Older checkpoints are kept again once there is room.${remark}`;
}

/** All checkpoints but the newest usable ones, `current`, the spared and the requested ones. */
async function listOlder(
  directory: string,
  keep: number,
  checked: Set<string>,
  names: readonly string[],
  current: string,
  spared: readonly string[],
): Promise<string[]> {
  const older: string[] = [];
  let kept = 0;
  for (const name of names) {
    if (name === current) kept += 1;
    else if (kept < keep) {
      if (!(await isUsable(join(directory, name), checked.has(name)))) continue;
      checked.add(name);
      kept += 1;
    } else if (!spared.includes(name) && !(await exists(join(directory, name, keepFileName))))
      older.push(name);
  }
  return older;
}
