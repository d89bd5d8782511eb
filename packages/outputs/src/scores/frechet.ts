/**
 * Frechet distance between two sets of features, each taken for a Gaussian: Heusel et al. 2017,
 * "GANs Trained by a Two Time-Scale Update Rule Converge to a Local Nash Equilibrium". It is not
 * the FID of papers, which has Inception's features: compare it only with values from this program
 * and the same features.
 */
import { EigenvalueDecomposition, Matrix } from 'ml-matrix';
import type { Rows } from './distances.ts';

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
  const [first, second] = [centre(a), centre(b)];
  const [one, other] = [covarianceOf(first.centred), covarianceOf(second.centred)];
  return betweenMeans(first, second) + one.trace() + other.trace() - 2 * traceOfRoot(one, other);
}

/**
 * Computes the Frechet distance with other last digits, and much faster where a set has fewer rows
 * than columns. With the centred rows X and Y, the trace of the root is the sum of the singular
 * values of X Y^T, which is then smaller than the covariances.
 */
export function wideFrechetDistance(a: Rows, b: Rows): number {
  if (Math.min(a.count, b.count) >= a.width) return frechetDistance(a, b);
  const [fewer, more] = (a.count <= b.count ? [a, b] : [b, a]).map(centre) as [
    CentredTable,
    CentredTable,
  ];
  const [x, y] = [fewer.centred, more.centred];
  const products = y.mmul(x.transpose()).div(Math.sqrt((x.rows - 1) * (y.rows - 1)));
  const variance = (centred: Matrix): number => centred.norm('frobenius') ** 2 / (centred.rows - 1);
  return (
    betweenMeans(fewer, more) +
    variance(x) +
    variance(y) -
    2 * sumOfRoots(products.transposeMultiply(products))
  );
}

function betweenMeans(first: CentredTable, second: CentredTable): number {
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
