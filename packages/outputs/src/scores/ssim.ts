/**
 * Structural similarity of two grey images: Wang, Bovik, Sheikh and Simoncelli 2004, "Image
 * quality assessment: from error visibility to structural similarity". One scale: standard
 * multi-scale SSIM needs images of at least 161 pixels a side.
 */
import { rowAt, type Rows } from './distances.ts';

/**
 * Side of the window in which images are compared, in pixels. This and the other constants are
 * those of the paper.
 */
export const ssimWindow = 11;
const sigma = 1.5;
const k1 = 0.01;
const k2 = 0.03;

const weights = gaussian();

/**
 * Computes the structural similarity of two images with values in [0, 1]: the mean over all
 * positions of the window. It is 1 for equal images.
 */
export function ssim(a: Float32Array, b: Float32Array, height: number, width: number): number {
  const products = (x: Float32Array, y: Float32Array): Float64Array =>
    Float64Array.from(x, (value, index) => value * y[index]!);
  const blurred = (values: Float32Array | Float64Array): Float64Array =>
    blurRows(blurRows(values, height, width), width - ssimWindow + 1, height);
  const meanA = blurred(a);
  const meanB = blurred(b);
  const squareA = blurred(products(a, a));
  const squareB = blurred(products(b, b));
  const product = blurred(products(a, b));
  const c1 = k1 ** 2;
  const c2 = k2 ** 2;
  let sum = 0;
  for (const [index, ma] of meanA.entries()) {
    const mb = meanB[index]!;
    const varianceA = squareA[index]! - ma * ma;
    const varianceB = squareB[index]! - mb * mb;
    const covariance = product[index]! - ma * mb;
    sum +=
      ((2 * ma * mb + c1) * (2 * covariance + c2)) /
      ((ma * ma + mb * mb + c1) * (varianceA + varianceB + c2));
  }
  return sum / meanA.length;
}

/**
 * Averages the similarity of the first sample with the second, the third with the fourth, and so
 * on: low if a model's samples are varied. Odena et al. 2017, "Conditional Image Synthesis with
 * Auxiliary Classifier GANs", with one scale instead of several.
 */
export function meanPairwiseSsim(samples: Rows, height: number, width: number): number {
  const pairs = Math.floor(samples.count / 2);
  let sum = 0;
  for (let pair = 0; pair < pairs; pair += 1)
    sum += ssim(rowAt(samples, 2 * pair), rowAt(samples, 2 * pair + 1), height, width);
  return sum / pairs;
}

/**
 * Computes weighted means of an image's pixels in the window's range of each row. The result is
 * transposed, so that a second call blurs columns.
 */
function blurRows(
  values: Float32Array | Float64Array,
  height: number,
  width: number,
): Float64Array {
  const positions = width - ssimWindow + 1;
  const means = new Float64Array(positions * height);
  for (let row = 0; row < height; row += 1) {
    for (let column = 0; column < positions; column += 1) {
      let sum = 0;
      for (let k = 0; k < ssimWindow; k += 1)
        sum += weights[k]! * values[row * width + column + k]!;
      means[column * height + row] = sum;
    }
  }
  return means;
}

function gaussian(): readonly number[] {
  const half = (ssimWindow - 1) / 2;
  const values = Array.from({ length: ssimWindow }, (_, index) =>
    Math.exp(-((index - half) ** 2) / (2 * sigma ** 2)),
  );
  const sum = values.reduce((a, b) => a + b);
  return values.map((value) => value / sum);
}
