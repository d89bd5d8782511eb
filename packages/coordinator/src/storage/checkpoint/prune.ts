/** Removes the checkpoints that a run does not keep. One call at a time. */
import { join } from 'node:path';
import { removeDirectory } from '@lockstep/shared';
import { parseCheckpointName, stepName } from './name.ts';
import { checkpointNames, isUsable } from './read.ts';
import { countOlderThatFit, thinByAge } from './thinning.ts';

interface Retention {
  readonly keep: number;
  readonly olderBytes: number;
  readonly freeBytes: (path: string) => Promise<number>;
}

export function createPruner(directory: string, { keep, olderBytes, freeBytes }: Retention) {
  /** Checkpoints that this process wrote or has read in full, whose weights need not be read again. */
  const checked = new Set<string>();
  const pinned: string[] = [];
  /** Checkpoints that would have been removed if they were not pinned. */
  const overdue = new Set<string>();
  let budgetBytes = olderBytes;

  async function remove(name: string): Promise<void> {
    if (pinned.includes(name)) return void overdue.add(name);
    await removeDirectory(join(directory, name));
    checked.delete(name);
    overdue.delete(name);
  }
  /**
   * Keeps the newest usable checkpoints, the one named `current`, the spared ones, and a few of
   * the older ones. Removes all others, usable or not. `isFull`: give up half of the older ones.
   */
  async function prune(
    current: string,
    checkpointBytes: number,
    spare: ((names: readonly string[]) => readonly number[]) | undefined,
    isFull = false,
  ): Promise<void> {
    const names = await checkpointNames(directory);
    const spared = spare?.(names).map(stepName) ?? [];
    const older: string[] = [];
    let kept = 0;
    for (const name of names) {
      if (name === current) kept += 1;
      else if (kept < keep) {
        if (!(await isUsable(join(directory, name), checked.has(name)))) continue;
        checked.add(name);
        kept += 1;
      } else if (!spared.includes(name)) older.push(name);
    }
    if (older.length === 0) return;
    if (isFull) budgetBytes = Math.floor(older.length / 2) * checkpointBytes;
    const limit = countOlderThatFit({
      budgetBytes,
      freeBytes: (await freeBytes(directory)) + older.length * checkpointBytes,
      checkpointBytes,
    });
    const candidates = older.filter((name) => !overdue.has(name));
    const stepOf = (name: string): number => parseCheckpointName(name)!.step;
    const thinned = thinByAge(candidates.map(stepOf), stepOf(names[0]!), limit);
    for (const name of older) if (!thinned.includes(candidates.indexOf(name))) await remove(name);
  }
  return {
    prune,
    remove,
    noteUsable: (name: string): void => void checked.add(name),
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
