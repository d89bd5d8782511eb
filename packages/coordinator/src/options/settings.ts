/** The NAME=VALUE words of `--set`. Pure. */

const nameOf = (word: string): string => word.split('=')[0]!;

export const namesSet = ({
  set = [],
}: {
  readonly set?: readonly string[] | undefined;
}): string[] => set.map(nameOf);

/** Returns `stored` with the values of `typed`. A setting that keeps its value keeps its place. */
export function mergeSettings(
  stored: readonly string[],
  typed: readonly string[],
): readonly string[] {
  const byName = (words: readonly string[]): Map<string, string> =>
    new Map(words.map((word) => [nameOf(word), word]));
  const before = byName(stored);
  const merged = byName([...stored, ...typed]);
  const isSame = [...merged].every(([name, word]) => before.get(name) === word);
  return isSame ? stored : [...merged.values()];
}
