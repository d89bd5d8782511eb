/**
 * Holds out whole groups of samples: the slices of a recording, the pairs of a prompt, the rows of
 * a person. A held-out sample with a relative in training measures memory, not generalization.
 */
import type { DataChoices } from './data-request.ts';
import type { Dataset } from './dataset.ts';
import { grouped } from './file-list.ts';
import { hashOfContent } from './private-reading.ts';
import { refuseData } from './refuse-data.ts';
import type { Decision } from './understanding.ts';

/** The value of `--group-by` that makes each sample a group of its own. */
export const noGroups = 'none';

/** The fewest groups that are held out without `--group-by`. Fewer are rather kinds or tasks. */
export const fewestGuessedGroups = 10;

export const groupsTopic = 'groups';

/** Tells the log what a group is. */
export const decisionOnGroups = (groupBy: string, summary: string): Decision => ({
  topic: groupsTopic,
  summary,
  option: '--group-by',
  isObvious: groupBy === noGroups,
});

/** Closes a training split and throws `data-invalid`, if its reader did not use `--group-by`. */
export function checkGroupBy(
  { groupBy = noGroups, holdOut }: Pick<DataChoices, 'groupBy' | 'holdOut'>,
  dataset: Dataset,
): void {
  const { source, decisions = [] } = dataset;
  if (groupBy === noGroups || decisions.some(({ topic }) => topic === groupsTopic)) return;
  dataset.close();
  refuseData(
    holdOut === undefined
      ? `--group-by ${groupBy} groups the samples of a validation split, but no such split is taken from ${source}. Add --hold-out 0.1, or leave --group-by out.`
      : `--group-by ${groupBy}: there is no such field or column in ${source}. Name another, or leave --group-by out.`,
  );
}

export interface GroupOptions {
  /** The class of each item. Every class then gives its share, and keeps a group for training. */
  readonly classes?: ArrayLike<number> | undefined;
  /** How many samples each item holds, if items are files. Default: one. */
  readonly sizes?: ArrayLike<number> | undefined;
  /**
   * For private runs: a group's split follows from its key alone, so one more sample moves no
   * other. The share is then only met on average, and classes and sizes are not looked at.
   */
  readonly isIndependent?: boolean | undefined;
}

interface Group {
  readonly key: string;
  readonly hash: number;
  size: number;
  /** The class of all its items, or `mixed`. */
  label: number;
}

const mixed = -1;

/**
 * Whether each item is held out, given the key of its group. Whole groups are taken, as close to
 * `share` of the samples as they allow. The result depends neither on the run's seed nor on the
 * order of the items. Nothing is held out only if `share` is 0, or no class has two groups.
 */
export function heldOutGroups(
  keys: readonly string[],
  share: number,
  { classes, sizes, isIndependent = false }: GroupOptions = {},
): boolean[] {
  const groups = new Map<string, Group>();
  keys.forEach((key, item) => {
    const label = classes?.[item] ?? 0;
    const group = groups.get(key) ?? { key, hash: hashOfContent(key), size: 0, label };
    group.size += sizes?.[item] ?? 1;
    if (group.label !== label) group.label = mixed;
    groups.set(key, group);
  });
  if (isIndependent) return keys.map((key) => groups.get(key)!.hash < share);
  const chosen = new Set(share > 0 ? chooseGroups([...groups.values()], share) : []);
  return keys.map((key) => chosen.has(groups.get(key)!));
}

function chooseGroups(groups: readonly Group[], share: number): Group[] {
  const shuffled = groups
    .filter(({ size }) => size > 0)
    .sort((a, b) => a.label - b.label || a.hash - b.hash || (a.key < b.key ? -1 : 1));
  const byClass = [...grouped(shuffled, ({ label }) => label).values()];
  const chosen: Group[] = [];
  // What a class could not give, the next one does: small classes add up to the share.
  let owed = 0;
  for (const members of byClass) {
    owed += share * members.reduce((sum, { size }) => sum + size, 0);
    let left = members.length;
    for (const group of members) {
      if (left === 1 || group.size > 2 * owed) continue;
      chosen.push(group);
      owed -= group.size;
      left -= 1;
    }
  }
  if (chosen.length > 0) return chosen;
  const candidates = byClass.filter((members) => members.length > 1).flat();
  return candidates.sort((a, b) => a.size - b.size).slice(0, 1);
}
