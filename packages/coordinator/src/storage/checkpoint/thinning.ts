/** Chooses which older checkpoints a run keeps, so that it can go back. Pure. */
import { stepOf } from './name.ts';

/** A disk keeps room for so many more checkpoints, before any older one is kept. */
export const reservedCheckpoints = 2;

export interface DiskRoom {
  /** The bytes that `--keep-older` allows. */
  readonly budgetBytes: number;
  /** The bytes that would be free without any older checkpoint. */
  readonly freeBytes: number;
  readonly checkpointBytes: number;
}

/** Half of the disk's spare room. */
const roomOnDisk = (freeBytes: number, checkpointBytes: number): number =>
  Math.max(0, freeBytes - reservedCheckpoints * checkpointBytes) / 2;

/** How many older checkpoints fit both the budget and the disk. */
export function countOlderThatFit({ budgetBytes, freeBytes, checkpointBytes }: DiskRoom): number {
  return Math.floor(
    Math.min(budgetBytes, roomOnDisk(freeBytes, checkpointBytes)) / checkpointBytes,
  );
}

export interface Prunable {
  /** The older checkpoints on the disk or in the mirror, newest first. */
  readonly older: readonly { readonly name: string; readonly isOnDisk: boolean }[];
  /** What rollbacks have set aside, the most valuable first. */
  readonly setAside: readonly { readonly name: string; readonly bytes: number }[];
  readonly newestStep: number;
}

export interface Pruning {
  /** What the run no longer wants, in the mirror either. It never depends on the disk. */
  readonly unwanted: readonly string[];
  /** What it wants, but has no room for on the disk now. */
  readonly unfitting: readonly string[];
}

/**
 * `room.freeBytes`: those that are free now. `isFull`: a write has just failed for lack of room,
 * which with a quota does not show in the free bytes, so half is given up.
 */
export function choosePruned(all: Prunable, room: DiskRoom, isFull: boolean): Pruning {
  const { budgetBytes, freeBytes, checkpointBytes } = room;
  const onDisk = (part: Prunable): Prunable => ({
    ...part,
    older: part.older.filter(({ isOnDisk }) => isOnDisk),
  });
  const namesOf = ({ older, setAside }: Prunable): string[] =>
    [...older, ...setAside].map(({ name }) => name);
  const difference = (whole: Prunable, kept: Prunable): string[] =>
    namesOf(whole).filter((name) => !namesOf(kept).includes(name));
  // The last rollback can be undone whatever the budget, and costs the run no older checkpoint.
  const wanted = fitInto(all, budgetBytes + (all.setAside[0]?.bytes ?? 0), checkpointBytes);
  const usedBytes = all.setAside.reduce(
    (sum, { bytes }) => sum + bytes,
    onDisk(all).older.length * checkpointBytes,
  );
  const diskBytes = Math.min(
    roomOnDisk(freeBytes + usedBytes, checkpointBytes),
    isFull ? usedBytes / 2 : Infinity,
  );
  const fitting = fitInto(onDisk(wanted), diskBytes, checkpointBytes);
  return { unwanted: difference(all, wanted), unfitting: difference(onDisk(wanted), fitting) };
}

/** Fills so many bytes: with the first part that is set aside, older checkpoints, and then the other parts. */
function fitInto(
  { older, setAside, newestStep }: Prunable,
  bytes: number,
  checkpointBytes: number,
): Prunable {
  const firstBytes = setAside[0]?.bytes ?? 0;
  const limit = Math.floor((firstBytes <= bytes ? bytes - firstBytes : bytes) / checkpointBytes);
  const kept = thinByAge(
    older.map(({ name }) => stepOf(name)),
    newestStep,
    limit,
  );
  let leftBytes = bytes - kept.length * checkpointBytes;
  return {
    older: kept.map((index) => older[index]!),
    setAside: setAside.filter((part) => (leftBytes -= part.bytes) >= 0),
    newestStep,
  };
}

/** A checkpoint goes if the ages of its two neighbours differ by at most this factor. */
const widestGap = 2.5;

/**
 * Keeps about one step for each doubling of age. As a run goes on, the ratio of two ages only falls,
 * so no gap ever exceeds `widestGap`. Beyond `limit`, those go whose neighbours are closest.
 *
 * @param steps The candidates, newest first.
 * @returns Indices into `steps`.
 */
export function thinByAge(steps: readonly number[], newestStep: number, limit: number): number[] {
  const ages = steps.map((step) => Math.max(1, newestStep - step));
  const kept = [...ages.keys()];
  while (kept.length > 0) {
    // The youngest candidate stands for the newest checkpoints beside it. The oldest goes last.
    const gaps = kept.map((_, at) => {
      const isEdge = at === kept.length - 1 || (at === 0 && kept.length <= limit);
      return isEdge ? Infinity : ages[kept[at + 1]!]! / ages[kept[at - 1] ?? 0]!;
    });
    const narrowest = gaps.reduce((least, gap) => Math.min(least, gap));
    if (narrowest > widestGap && kept.length <= limit) break;
    kept.splice(gaps.indexOf(narrowest), 1);
  }
  return kept;
}

/** About how many older checkpoints a run has at its end, if the disk has room. */
export function estimateOlder(totalSteps: number, everySteps: number, keep: number): number {
  const doublings = Math.log2(totalSteps / (everySteps * keep));
  return everySteps === 0 || doublings <= 0 ? 0 : Math.ceil(doublings) + 2;
}
