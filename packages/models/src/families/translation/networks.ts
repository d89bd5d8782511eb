/** The networks that `pix2pix` and `cyclegan` share. They are fully convolutional. */
import type { LayersModel, RealSpec, RecipeArguments, Tensor, Tf } from '@lockstep/shared';
import { lambdaLayer } from '../../layers/lambda-layer.ts';

/**
 * `width`: the channels at full resolution. `levels`: how often the generator halves the
 * resolution. `blocks`: its residual blocks. `cropSize`: the side of the crops in training.
 */
export type Size = Readonly<Record<'width' | 'levels' | 'blocks' | 'cropSize', number>>;
type SymbolicTensor = LayersModel['inputs'][number];

/** The two images of a sample, from -1 to 1. With `flip`, both are mirrored alike. */
export function imageFields({ data, settings }: RecipeArguments): Record<'A' | 'B', RealSpec> {
  const fieldOf = (name: string): RealSpec => ({
    shape: (data[name] ?? data.image).shape,
    range: [-1, 1],
    ...(settings['flip'] === true && { augment: { flip: true } }),
  });
  return { A: fieldOf('A'), B: fieldOf('B') };
}

export function checkSize(size: Size, { shape }: RealSpec): void {
  for (const name of ['width', 'levels', 'blocks'] as const)
    if (!Number.isInteger(size[name]) || size[name] < 1)
      throw new Error(`${name}=${size[name]} is not a whole number of at least 1`);
  const multiple = 2 ** size.levels;
  if (shape[0]! % multiple !== 0 || shape[1]! % multiple !== 0)
    throw new Error(
      `levels=${size.levels} needs a height and a width that are multiples of ${multiple}: change levels or cropSize`,
    );
}

/**
 * A U-Net with residual blocks at its lowest resolution. It adds a correction to its input, and
 * starts as the identity. Without normalization, a pixel depends only on its surroundings, so the
 * tiles of a large image fit together exactly. It upsamples by resizing, since transposed
 * convolutions leave checkerboards (Odena, Dumoulin & Olah 2016).
 */
export function generator(
  tf: Tf,
  { width, levels, blocks }: Size,
  from: RealSpec,
  to: RealSpec,
): LayersModel {
  const add = (name: string, parts: SymbolicTensor[]): SymbolicTensor =>
    tf.layers.add({ name }).apply(parts) as SymbolicTensor;
  const enlarge = (name: string, x: SymbolicTensor, factor: number, isSmooth: boolean) =>
    tf.layers
      .upSampling2d({
        name,
        size: [factor, factor],
        interpolation: isSmooth ? 'bilinear' : 'nearest',
      })
      .apply(x) as SymbolicTensor;
  const channelsAt = (level: number): number => width * Math.min(8, 2 ** level);
  const [channels, scale] = [to.shape[2]!, to.shape[0]! / from.shape[0]!];
  const input = tf.input({ name: 'image', shape: [null, null, from.shape[2]!] });
  const image = scale === 1 ? input : enlarge('enlarged', input, scale, false);

  const skips = [convolve(tf, 'first', image, width)];
  for (let level = 1; level <= levels; level += 1)
    skips.push(convolve(tf, `down${level}`, skips.at(-1)!, channelsAt(level), 2));
  let x = skips.pop()!;
  for (let block = 1; block <= blocks; block += 1)
    x = add(`block${block}-sum`, [x, convolve(tf, `block${block}`, x, channelsAt(levels))]);
  for (let level = levels; level >= 1; level -= 1) {
    const coarse = convolve(tf, `up${level}`, x, channelsAt(level - 1));
    x = add(`skip${level}`, [enlarge(`resize${level}`, coarse, 2, true), skips.pop()!]);
  }
  const correction = tf.layers
    .conv2d({
      name: 'last',
      filters: channels,
      kernelSize: 3,
      padding: 'same',
      kernelInitializer: 'zeros',
    })
    .apply(x) as SymbolicTensor;
  // A grey input is added to each colour, and a colour one to a grey output as its mean.
  // TensorFlow.js has no layer for that mean.
  const addMean = ([given, change]: Tensor[]): Tensor => tf.add(tf.mean(given!, 3, true), change!);
  const last =
    from.shape[2]! > channels
      ? lambdaLayer(tf, addMean, { name: 'output' })
      : tf.layers.add({ name: 'output' });
  const outputs = last.apply([image, correction]) as SymbolicTensor;
  return tf.model({ inputs: input, outputs });
}

/** A PatchGAN: one score for each patch of an image, which is larger with more `levels`. */
export function discriminator(tf: Tf, { width, levels }: Size, channels: number): LayersModel {
  const inputs = tf.input({ name: 'image', shape: [null, null, channels] });
  let x = inputs;
  for (let level = 1; level <= Math.min(3, levels + 1); level += 1)
    x = convolve(tf, `down${level}`, x, width * (level + 1), 2);
  const scores = tf.layers.conv2d({ name: 'scores', filters: 1, kernelSize: 3, padding: 'same' });
  return tf.model({ inputs, outputs: scores.apply(x) as SymbolicTensor });
}

/** A convolution and a leaky ReLU. A strided one has 4 x 4 filters, which the stride divides. */
function convolve(
  tf: Tf,
  name: string,
  x: SymbolicTensor,
  filters: number,
  strides = 1,
): SymbolicTensor {
  const layer = tf.layers.conv2d({
    name,
    filters,
    kernelSize: 2 + strides,
    strides,
    padding: 'same',
  });
  const leaky = tf.layers.leakyReLU({ name: `${name}-leaky`, alpha: 0.2 });
  return leaky.apply(layer.apply(x)) as SymbolicTensor;
}

/** The least-squares GAN loss (Mao et al. 2017): real images have the score 1, generated ones 0. */
export const leastSquares = (tf: Tf, scores: Tensor, wanted: 0 | 1): Tensor =>
  tf.mean(tf.square(tf.sub(scores, wanted)));

export const meanAbsoluteError = (tf: Tf, one: Tensor, other: Tensor): Tensor =>
  tf.mean(tf.abs(tf.sub(one, other)));
