const longestName = 64;

/**
 * Finds names that a misspelt one may stand for, the nearest first: two letters may differ, or two
 * in five, but never all. Case does not count.
 */
export function closestNames(name: string, names: readonly string[]): string[] {
  if (name.length > longestName) return [];
  return names
    .map((candidate) => ({
      candidate,
      edits: editDistance(name.toLowerCase(), candidate.toLowerCase()),
    }))
    .filter(
      ({ candidate, edits }) =>
        edits < candidate.length && edits <= Math.max(2, candidate.length * 0.4),
    )
    .toSorted((left, right) => left.edits - right.edits)
    .map(({ candidate }) => candidate);
}

/**
 * Levenshtein's distance: number of letters to insert, delete or replace to turn one text into the
 * other.
 */
function editDistance(from: string, to: string): number {
  let previous = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let row = 1; row <= from.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= to.length; column += 1) {
      const substitution = previous[column - 1]! + (from[row - 1] === to[column - 1] ? 0 : 1);
      current.push(Math.min(substitution, previous[column]! + 1, current[column - 1]! + 1));
    }
    previous = current;
  }
  return previous[to.length]!;
}
