/** Chooses which older checkpoints a run keeps, so that it can go back. Pure. */

/** A disk keeps room for so many more checkpoints, before any older one is kept. */
export const reservedCheckpoints = 2;

export interface DiskRoom {
  /** The bytes that `--keep-older` allows. */
  readonly budgetBytes: number;
  /** The bytes that would be free without any older checkpoint. */
  readonly freeBytes: number;
  readonly checkpointBytes: number;
}

/** How many older checkpoints fit: the budget, and at most half of the disk's spare room. */
export function countOlderThatFit({ budgetBytes, freeBytes, checkpointBytes }: DiskRoom): number {
  const spareBytes = freeBytes - reservedCheckpoints * checkpointBytes;
  return Math.max(0, Math.floor(Math.min(budgetBytes, spareBytes / 2) / checkpointBytes));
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
