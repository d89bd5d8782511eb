const longestName = 64;

/**
 * Suggests names for a misspelt one, the closest first, ignoring case. A candidate matches if its
 * edit distance is at most 2, or at most 40 % of its length. A candidate whose distance reaches its
 * length has nothing in common with the name, and never matches.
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
