/**
 * Directions of latent space in which an image changes most: the first right singular vectors of
 * its change per standard deviation, within the space of some probes. After Ramesh, Choi & LeCun,
 * "A spectral regularizer for unsupervised disentanglement" (2018), but with differences over one
 * standard deviation, about as far as a slider moves, instead of derivatives.
 */

/** Number of steps after which most directions no longer change visibly. */
const iterations = 60;

/**
 * Returns orthonormal vectors that span the same space as the given ones (Gram-Schmidt), which must
 * be linearly independent.
 */
export function orthonormal(vectors: readonly Float32Array[]): Float32Array[] {
  const found: Float32Array[] = [];
  for (const vector of vectors) {
    let rest = vector;
    for (const unit of found) rest = combination([rest, unit], [1, -dot(rest, unit)]);
    found.push(combination([rest], [1 / Math.sqrt(dot(rest, rest))]));
  }
  return found;
}

/**
 * Finds the directions of latent space in which an image changes most: at most `count` unit
 * vectors, the strongest first. `changes`: how the image changes along each of the orthonormal
 * `probes`.
 */
export function mainDirections(
  probes: readonly Float32Array[],
  changes: readonly Float32Array[],
  count: number,
): Float32Array[] {
  // A little is added to the diagonal: where the image does not change, any direction is as good.
  const gram = changes.map((one, row) =>
    Float32Array.from(changes, (other, column) =>
      row === column ? dot(one, one) * (1 + 1e-6) + 1e-30 : dot(one, other),
    ),
  );
  // Subspace iteration: the vectors become the eigenvectors of the matrix with the largest
  // eigenvalues.
  let weights: Float32Array[] = probes
    .slice(0, count)
    .map((_, row) => Float32Array.from(probes, (_, at) => (at === row ? 1 : 0)));
  for (let iteration = 0; iteration < iterations; iteration += 1)
    weights = orthonormal(weights.map((each) => combination(gram, each)));
  return weights.map((each) => combination(probes, each));
}

export function combination(
  vectors: readonly Float32Array[],
  weights: ArrayLike<number>,
): Float32Array {
  const sum = new Float32Array(vectors[0]!.length);
  vectors.forEach((vector, index) =>
    vector.forEach((value, at) => (sum[at]! += value * weights[index]!)),
  );
  return sum;
}

function dot(a: ArrayLike<number>, b: ArrayLike<number>): number {
  let sum = 0;
  for (let at = 0; at < a.length; at += 1) sum += a[at]! * b[at]!;
  return sum;
}
