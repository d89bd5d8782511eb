/**
 * The linear algebra of the Frechet distance for hundreds of features, in float64 and in a fixed order.
 * ml-matrix always computes eigenvectors too, and takes many times as long.
 */

/** A matrix, as its rows. */
type Vectors = readonly Float64Array[];

/** The sum of products of the first `length` elements. Four sums do not wait for one another. */
function dot(a: Float64Array, b: Float64Array, length = a.length): number {
  let first = 0;
  let second = 0;
  let third = 0;
  let fourth = 0;
  let at = 0;
  for (; at + 4 <= length; at += 4) {
    first += a[at]! * b[at]!;
    second += a[at + 1]! * b[at + 1]!;
    third += a[at + 2]! * b[at + 2]!;
    fourth += a[at + 3]! * b[at + 3]!;
  }
  for (; at < length; at += 1) first += a[at]! * b[at]!;
  return first + second + (third + fourth);
}

export const squaredNorm = (rows: Vectors): number =>
  rows.reduce((sum, row) => sum + dot(row, row), 0);

/** The lower triangle of X X^T: row i has i + 1 elements. */
const gram = (rows: Vectors): Float64Array[] =>
  rows.map((row, index) => new Float64Array(index + 1).map((_, other) => dot(row, rows[other]!)));

const transpose = (rows: Vectors): Float64Array[] =>
  Array.from(rows[0]!, (_, column) =>
    new Float64Array(rows.length).map((_zero, row) => rows[row]![column]!),
  );

/** A pivot below this share of its diagonal element is rounding: the column depends on earlier ones. */
const leastPivot = 1e-13;

/** Returns a matrix R with no more rows than columns, and R^T R = X^T X: Cholesky's factor. */
function withFewRows(rows: Vectors): Vectors {
  const width = rows[0]!.length;
  if (rows.length <= width) return rows;
  const lower: Float64Array[] = [];
  for (const [index, products] of gram(transpose(rows)).entries()) {
    const row = new Float64Array(width);
    for (const [column, earlier] of lower.entries())
      if (earlier[column] !== 0)
        row[column] = (products[column]! - dot(row, earlier, column)) / earlier[column]!;
    const pivot = products[index]! - dot(row, row, index);
    row[index] = pivot <= leastPivot * products[index]! ? 0 : Math.sqrt(pivot);
    lower.push(row);
  }
  return transpose(lower);
}

/** Sums the singular values of X Y^T. */
export function sumOfSingularValues(x: Vectors, y: Vectors): number {
  const [fewer, more] = [x, y].map(withFewRows).toSorted((a, b) => a.length - b.length);
  const product = fewer!.map((row) => Float64Array.from(more!, (other) => dot(row, other)));
  // Rounding makes an eigenvalue of zero slightly negative.
  return eigenvaluesOf(tridiagonalize(gram(product))).reduce(
    (sum, value) => sum + Math.sqrt(Math.max(0, value)),
    0,
  );
}

/** A symmetric matrix. `beside[i]` lies between the rows i and i + 1, and the last is 0. */
type Tridiagonal = Readonly<Record<'diagonal' | 'beside', Float64Array>>;

/** Householder's reflections, which keep the eigenvalues. Overwrites the lower triangle. */
function tridiagonalize(lower: readonly Float64Array[]): Tridiagonal {
  const beside = new Float64Array(lower.length);
  for (let size = lower.length - 1; size > 0; size -= 1) {
    // The reflection I - u u^T / half leaves one element of this row left of the diagonal.
    const u = lower[size]!;
    const squares = dot(u, u, size);
    if (squares === 0) continue;
    const left = u[size - 1]! < 0 ? Math.sqrt(squares) : -Math.sqrt(squares);
    const half = squares - u[size - 1]! * left;
    beside[size - 1] = left;
    u[size - 1]! -= left;
    // With p = A u / half and q = p - u (u . p) / (2 half), A becomes A - q u^T - u q^T.
    const p = new Float64Array(size);
    for (let row = 0; row < size; row += 1) {
      const elements = lower[row]!;
      const factor = u[row]! / half;
      p[row] = dot(elements, u, row + 1) / half;
      for (let column = 0; column < row; column += 1) p[column]! += elements[column]! * factor;
    }
    const share = dot(p, u) / (2 * half);
    const q = p.map((value, at) => value - share * u[at]!);
    for (let row = 0; row < size; row += 1) {
      const elements = lower[row]!;
      const [ofQ, ofU] = [q[row]!, u[row]!];
      for (let column = 0; column <= row; column += 1)
        elements[column]! -= ofQ * u[column]! + ofU * q[column]!;
    }
  }
  return { diagonal: Float64Array.from(lower, (row, index) => row[index]!), beside };
}

/** The QL algorithm with implicit shifts (Bowdler et al. 1968). Overwrites the matrix. */
function eigenvaluesOf({ diagonal, beside }: Tridiagonal): Float64Array {
  const norm = diagonal.reduce(
    (most, value, at) => Math.max(most, Math.abs(value) + Math.abs(beside[at]!)),
    0,
  );
  for (let first = 0; first < diagonal.length;) {
    // A block ends where the element beside the diagonal is negligible. NaN counts as that too.
    let last = first;
    while (Math.abs(beside[last]!) > Number.EPSILON * norm) last += 1;
    if (last === first) first += 1;
    else rotateBlock({ diagonal, beside }, first, last);
  }
  return diagonal;
}

/** One step of QL, shifted by the eigenvalue of the first 2 x 2 elements that is nearer to the first. */
function rotateBlock({ diagonal, beside }: Tridiagonal, first: number, last: number): void {
  const ratio = (diagonal[first + 1]! - diagonal[first]!) / (2 * beside[first]!);
  const root = Math.sqrt(ratio * ratio + 1);
  let pivot =
    diagonal[last]! - diagonal[first]! + beside[first]! / (ratio + (ratio < 0 ? -root : root));
  let [sine, cosine, change] = [1, 1, 0];
  for (let at = last - 1; at >= first; at -= 1) {
    const [bulge, kept] = [sine * beside[at]!, cosine * beside[at]!];
    const length = Math.sqrt(bulge * bulge + pivot * pivot);
    beside[at + 1] = length;
    if (length === 0) {
      // The block has split here.
      diagonal[at + 1]! -= change;
      beside[last] = 0;
      return;
    }
    [sine, cosine] = [bulge / length, pivot / length];
    const next = diagonal[at + 1]! - change;
    const mixed = (diagonal[at]! - next) * sine + 2 * cosine * kept;
    change = sine * mixed;
    diagonal[at + 1] = next + change;
    pivot = cosine * mixed - kept;
  }
  diagonal[first]! -= change;
  beside[first] = pivot;
  beside[last] = 0;
}
