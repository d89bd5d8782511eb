/** Metrics of image-to-image translation, for the evaluations of recipes. */
import type { Tensor, Tensor4D, Tf } from './recipe.ts';

/** The Gaussian window of SSIM (Wang et al. 2004) has 11 pixels and the deviation 1.5. */
const halfWindow = [
  0.266_011_72, 0.213_005_54, 0.109_360_69, 0.036_000_77, 0.007_598_76, 0.001_028_38,
];
const window = [...halfWindow.slice(1).toReversed(), ...halfWindow];
/** Bounds the PSNR of equal images at 100 dB. */
const leastSquaredError = 1e-10;

/**
 * Compares translated images with their targets, all [n, height, width, channels] within `range`.
 * Returns the means of `mae` (for pixels from 0 to 1), `psnr` (in dB) and `ssim`. `inputMae`,
 * `inputPsnr` and `inputSsim` are the same for the unchanged input, which a model has to beat.
 * Images of less than 11 x 11 pixels have no SSIM.
 *
 * @example
 * import { imageScores, type PhaseContext } from 'lockstep';
 *
 * const metrics = ({ tf, networks, A, B }: PhaseContext<'generator', never, 'A' | 'B'>) =>
 *   imageScores(tf, { input: A, output: networks.generator(A), target: B }, [-1, 1]);
 */
export function imageScores(
  tf: Tf,
  images: Readonly<Record<'input' | 'output' | 'target', Tensor>>,
  range: readonly [black: number, white: number] = [0, 1],
): Record<string, Tensor> {
  const [black, white] = range;
  const [, height, width, channels] = images.target.shape as [number, number, number, number];
  const normalized = (x: Tensor): Tensor =>
    tf.clipByValue(tf.div(tf.sub(x, black), white - black), 0, 1);
  const target = normalized(images.target);
  /** An input may be smaller than the target, or have other channels. */
  const likeTarget = (x: Tensor): Tensor => {
    const sized =
      x.shape[1] === height ? x : tf.image.resizeNearestNeighbor(x as Tensor4D, [height, width]);
    if (sized.shape[3] === channels) return sized;
    return channels === 1 ? tf.mean(sized, 3, true) : tf.tile(sized, [1, 1, 1, channels]);
  };
  const scoresOf = (x: Tensor, names: readonly [string, string, string]) => {
    const error = tf.sub(x, target);
    const squared = tf.maximum(tf.mean(tf.square(error), [1, 2, 3]), leastSquaredError);
    return {
      [names[0]]: tf.mean(tf.abs(error)),
      [names[1]]: tf.mul(tf.mean(tf.log(squared)), -10 / Math.LN10),
      ...(Math.min(height, width) >= window.length && { [names[2]]: ssim(tf, x, target) }),
    };
  };
  return {
    ...scoresOf(normalized(images.output), ['mae', 'psnr', 'ssim']),
    ...scoresOf(likeTarget(normalized(images.input)), ['inputMae', 'inputPsnr', 'inputSsim']),
  };
}

/** The mean structural similarity of all channels and positions, for pixels from 0 to 1. */
function ssim(tf: Tf, one: Tensor, other: Tensor): Tensor {
  const [, height, width] = one.shape as [number, number, number];
  const planes = (x: Tensor): Tensor4D =>
    tf.reshape(tf.transpose(x, [0, 3, 1, 2]), [-1, height, width, 1]);
  const down = tf.tensor4d(window, [window.length, 1, 1, 1]);
  const across = tf.tensor4d(window, [1, window.length, 1, 1]);
  const blurred = (x: Tensor4D): Tensor =>
    tf.conv2d(tf.conv2d(x, down, 1, 'valid'), across, 1, 'valid');
  const [x, y] = [planes(one), planes(other)];
  const [meanX, meanY] = [blurred(x), blurred(y)];
  const product = tf.mul(meanX, meanY);
  const squares = tf.add(tf.square(meanX), tf.square(meanY));
  const covariance = tf.sub(blurred(tf.mul(x, y)), product);
  const variances = tf.sub(blurred(tf.add(tf.square(x), tf.square(y))), squares);
  const [c1, c2] = [0.01 ** 2, 0.03 ** 2];
  return tf.mean(
    tf.div(
      tf.mul(tf.add(tf.mul(product, 2), c1), tf.add(tf.mul(covariance, 2), c2)),
      tf.mul(tf.add(squares, c1), tf.add(variances, c2)),
    ),
  );
}
