/** Adds the gradients that some shards have of one embedding, each given as the rows that it looked up. */
import { openRowSums, type Ranges } from '@lockstep/shared';

/** A `GradientSegment` of one shard. */
interface Addend {
  readonly read: (into: Float32Array, start: number) => void;
  readonly rows: Int32Array | undefined;
}

/** Addends in the order of the summation tree. */
export type Tree = Addend | { readonly left: Tree; readonly right: Tree };

export interface UsedRows {
  readonly count: number;
  /** For each used row of the table, the number of used rows before it. */
  readonly places: Int32Array;
  /** The elements of the table that are in used rows. */
  readonly ranges: Ranges;
}

const addendsOf = (tree: Tree): Addend[] =>
  'read' in tree ? [tree] : [...addendsOf(tree.left), ...addendsOf(tree.right)];

/**
 * Finds the rows that any addend has. Returns undefined if there are so many lookups that it is not
 * worth leaving out the other rows. Throws for an index outside the table.
 */
export function findUsedRows(tree: Tree, height: number, width: number): UsedRows | undefined {
  const addends = addendsOf(tree);
  const places = markUsedRows(addends, height);
  const lookups = addends.reduce((sum, { rows }) => sum + rows!.length, 0);
  if (lookups >= height) return undefined;
  const ranges = new Uint32Array(2 * lookups);
  let [count, bounds] = [0, 0];
  for (let row = 0; row < height; row += 1) {
    if (places[row] === 0) continue;
    places[row] = count++;
    // Neighbouring rows share a range.
    if (bounds === 0 || ranges[bounds - 1] !== row * width) {
      ranges[bounds] = row * width;
      bounds += 2;
    }
    ranges[bounds - 1] = (row + 1) * width;
  }
  return { count, places, ranges: ranges.subarray(0, bounds) };
}

/** Returns the sum of the `used` rows, or else of the whole table. It is valid until the next call. */
export function sumRows(
  tree: Tree,
  height: number,
  width: number,
  used: UsedRows | undefined,
): Float32Array {
  // A tree needs a table for each binary digit of its number of leaves.
  const sums = openRowSums(32 - Math.clz32(addendsOf(tree).length), used?.count ?? height, width);
  function sum(node: Tree, depth: number): void {
    if ('read' in node)
      return sums.scatter(depth, used ? lookUp(used.places, node.rows!) : node.rows!, node.read);
    sum(node.left, depth);
    sum(node.right, depth + 1);
    sums.add(depth, depth + 1);
  }
  sum(tree, 0);
  return sums.valuesOf(0);
}

/** Returns 1 for each row that is used. Throws for an index outside the table. */
function markUsedRows(addends: readonly Addend[], height: number): Int32Array {
  const places = new Int32Array(height);
  for (const { rows } of addends)
    for (let index = 0; index < rows!.length; index += 1) {
      const row = rows![index]!;
      if (row >= height) throw new Error(`the index ${row} is outside a table of ${height} rows`);
      if (row >= 0) places[row] = 1;
    }
  return places;
}

function lookUp(places: Int32Array, rows: Int32Array): Int32Array {
  const found = new Int32Array(rows.length);
  for (let index = 0; index < rows.length; index += 1) found[index] = places[rows[index]!] ?? -1;
  return found;
}
