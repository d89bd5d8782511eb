/**
 * Kernel distance between two sets of features, as in KID: Binkowski et al. 2018, "Demystifying MMD
 * GANs".
 */
import { eachSquaredDistances, type Rows } from './distances.ts';

/**
 * Computes the unbiased estimate of the squared maximum mean discrepancy, with the kernel (x . y /
 * width + 1)^3, between two sets of at least two rows each. Unlike the Frechet distance it does not
 * grow for fewer rows, and it may be slightly negative.
 */
export async function kernelDistance(a: Rows, b: Rows): Promise<number> {
  return (await meanKernel(a)) + (await meanKernel(b)) - 2 * (await meanKernel(a, b));
}

/**
 * Averages the kernel over all pairs of a row and one of `others`, or else over the pairs of two
 * different rows.
 */
async function meanKernel(rows: Rows, others?: Rows): Promise<number> {
  const own = squaredNorms(rows);
  const theirs = squaredNorms(others ?? rows);
  let sum = 0;
  await eachSquaredDistances(rows, others ?? rows, (row, distances) => {
    distances.forEach((distance, column) => {
      const base = (own[row]! + theirs[column]! - distance) / (2 * rows.width) + 1;
      if (others !== undefined || column !== row) sum += base * base * base;
    });
  });
  return sum / (rows.count * (others?.count ?? rows.count - 1));
}

function squaredNorms({ values, count, width }: Rows): number[] {
  return Array.from({ length: count }, (_, row) =>
    values.subarray(row * width, (row + 1) * width).reduce((sum, x) => sum + x * x, 0),
  );
}
