/**
 * Frechet distance between two sets of features, each taken for a Gaussian: Heusel et al. 2017,
 * "GANs Trained by a Two Time-Scale Update Rule Converge to a Local Nash Equilibrium". It is not
 * the FID of papers, which has Inception's features: compare it only with values from this program
 * and the same features.
 */
import { EigenvalueDecomposition, Matrix } from 'ml-matrix';
import type { Rows } from './distances.ts';
import { squaredNorm, sumOfSingularValues } from './singular-values.ts';

/** The means of a table's columns, and its rows without them. */
interface CentredTable {
  readonly mean: readonly number[];
  readonly centred: Matrix;
}

/**
 * Computes the Frechet distance between two sets of at least two rows each: |m1 - m2|^2 + tr(C1 +
 * C2 - 2 (C1 C2)^1/2).
 */
export function frechetDistance(a: Rows, b: Rows): number {
  const first = centre(a);
  const second = centre(b);
  const one = covarianceOf(first.centred);
  const other = covarianceOf(second.centred);
  return betweenMeans(first, second) + one.trace() + other.trace() - 2 * traceOfRoot(one, other);
}

/**
 * Computes the Frechet distance with other last digits, and much faster for hundreds of columns. With
 * the centred rows X and Y, each divided by the root of their number less one, a covariance is X^T X,
 * and the trace of the root is the sum of the singular values of X Y^T.
 */
export function wideFrechetDistance(a: Rows, b: Rows): number {
  const [first, second] = [centre(a), centre(b)];
  const [x, y] = [first, second].map(({ centred }) =>
    centred
      .div(Math.sqrt(centred.rows - 1))
      .to2DArray()
      .map((row) => Float64Array.from(row)),
  ) as [Float64Array[], Float64Array[]];
  return (
    betweenMeans(first, second) + squaredNorm(x) + squaredNorm(y) - 2 * sumOfSingularValues(x, y)
  );
}

/**
 * Creates the function that computes the Frechet distance of samples to `real`, as a share of the
 * total variance of `real`: so it does not depend on the scale of the features. If all rows of
 * `real` are equal, their squared length takes its place.
 */
export function createRelativeFrechet(real: Rows): (samples: Rows) => number {
  const first = gaussianOf(real);
  const one = first.covariance;
  const isConstant = real.values.every((value, at) => value === real.values[at % real.width]);
  const scale = isConstant
    ? first.mean.reduce((sum, value) => sum + value * value, 0) || 1
    : one.trace();
  return (samples) => {
    const second = gaussianOf(samples);
    const other = second.covariance;
    const spread = one.trace() + other.trace() - 2 * traceOfRoot(one, other);
    return (betweenMeans(first, second) + spread) / scale;
  };
}

/** Several times as fast as ml-matrix, since a run waits for it, and with other last digits. */
function gaussianOf({ values, count, width }: Rows): { mean: number[]; covariance: Matrix } {
  const sums = new Float64Array(width);
  const products = new Float64Array(width * width);
  for (let start = 0; start < values.length; start += width)
    for (let row = 0; row < width; row += 1) {
      const value = values[start + row]!;
      // As about half of the outputs of a ReLU are.
      if (value === 0) continue;
      sums[row]! += value;
      for (let column = 0; column <= row; column += 1)
        products[row * width + column]! += value * values[start + column]!;
    }
  const covariance = new Matrix(width, width);
  for (let row = 0; row < width; row += 1)
    for (let column = 0; column <= row; column += 1) {
      const centred = products[row * width + column]! - (sums[row]! * sums[column]!) / count;
      covariance.set(row, column, centred / (count - 1)).set(column, row, centred / (count - 1));
    }
  return { mean: Array.from(sums, (sum) => sum / count), covariance };
}

function betweenMeans(
  first: Pick<CentredTable, 'mean'>,
  second: Pick<CentredTable, 'mean'>,
): number {
  return first.mean.reduce((sum, value, index) => sum + (value - second.mean[index]!) ** 2, 0);
}

/** ml-matrix's own `covariance` multiplies by 1 / (n - 1), which gives other last digits. */
function covarianceOf(centred: Matrix): Matrix {
  return centred.transposeMultiply(centred).div(centred.rows - 1);
}

function centre({ values, count, width }: Rows): CentredTable {
  const rows = Matrix.from1DArray(count, width, values);
  const mean = rows.mean('column');
  return { mean, centred: rows.center('column', { center: mean }) };
}

/**
 * Computes tr((A B)^1/2) of two covariances: the sum of the roots of the eigenvalues of A^1/2 B
 * A^1/2, which is symmetric and has those of A B.
 */
function traceOfRoot(a: Matrix, b: Matrix): number {
  const { realEigenvalues, eigenvectorMatrix } = new EigenvalueDecomposition(a, {
    assumeSymmetric: true,
  });
  const root = eigenvectorMatrix
    .mmul(Matrix.diag(realEigenvalues.map(rootOf)))
    .mmul(eigenvectorMatrix.transpose());
  const product = root.mmul(b).mmul(root);
  return sumOfRoots(Matrix.add(product, product.transpose()).mul(0.5));
}

/** Sums the roots of a symmetric matrix's eigenvalues. */
function sumOfRoots(symmetric: Matrix): number {
  return new EigenvalueDecomposition(symmetric, { assumeSymmetric: true }).realEigenvalues.reduce(
    (sum, value) => sum + rootOf(value),
    0,
  );
}

/**
 * Returns the square root of an eigenvalue, which rounding makes slightly negative if a feature is
 * constant.
 */
function rootOf(value: number): number {
  return Math.sqrt(Math.max(0, value));
}
