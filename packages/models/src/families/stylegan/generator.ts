/**
 * The networks that generate: the prior makes a code of noise, the mapping network a style of the
 * code, and synthesis an image.
 */
import { type Apply, iterate, type LayersModel, type Tensor, type Tf } from '@lockstep/shared';
import { chain, type Features, type Layer } from '../../layers/chain.ts';
import { modulatedConv2d } from '../../layers/modulated-conv2d.ts';

export const codeLength = 32;
const styleLength = 128;
/**
 * Steps in which the prior leads from noise to a code. With few, it ends between the codes of
 * similar images.
 */
const priorSteps = 4;
/**
 * Channels after each doubling of the resolution, from the last one backwards, as shares of the
 * setting `width`.
 */
const channelShares = [0.5, 1, 2, 3, 3, 3];

/**
 * A dense layer with an equalized learning rate (Karras et al. 2018): weights of deviation 1,
 * scaled when they are used.
 */
export function equalizedDense(
  tf: Tf,
  name: string,
  input: Features,
  units: number,
  gain = 1,
): Features {
  return chain(
    input,
    tf.layers.dense({
      name,
      units,
      kernelInitializer: tf.initializers.randomNormal({ stddev: 1 }),
    }),
    tf.layers.rescaling({ name: `${name}-scaled`, scale: gain / Math.sqrt(input.shape[1]!) }),
  );
}

export function leaky(tf: Tf, name: string): Layer {
  return tf.layers.leakyReLU({ name: `${name}-leaky`, alpha: 0.2 });
}

/** Scales each row to a root mean square of 1. */
export function onSphere(tf: Tf, rows: Tensor): Tensor {
  return tf.mul(rows, tf.rsqrt(tf.add(tf.mean(tf.square(rows), 1, true), 1e-8)));
}

/**
 * The velocity of a point on its straight way from noise to a code, given the time from 0 to 1 and
 * the class (Liu et al. 2022).
 */
export function priorNetwork(tf: Tf, classes: number): LayersModel {
  const inputs = Object.entries({ point: codeLength, time: 1, classes }).map(([name, length]) =>
    tf.input({ name, shape: [length] }),
  );
  const time = chain(inputs[1]!, tf.layers.rescaling({ name: 'centered', scale: 4, offset: -2 }));
  const outputs = chain(
    tf.layers.concatenate({ name: 'all' }).apply(inputs.with(1, time)) as Features,
    ...[1, 2, 3].map((layer) =>
      tf.layers.dense({ name: `hidden${layer}`, units: 256, activation: 'swish' }),
    ),
    tf.layers.dense({ name: 'velocity', units: codeLength }),
  );
  return tf.model({ name: 'prior', inputs, outputs });
}

/** Follows the prior from normal noise `z` to codes, by Euler's method. */
export function sampleCodes(tf: Tf, prior: Apply, z: Tensor, classes: Tensor): Tensor {
  const ones = tf.ones([z.shape[0], 1]);
  const next = (point: Tensor, step: number): Tensor =>
    tf.add(point, tf.div(prior(point, tf.mul(ones, step / priorSteps), classes), priorSteps));
  return onSphere(tf, iterate(tf, priorSteps, z, next));
}

export function mappingNetwork(tf: Tf): LayersModel {
  const code = tf.input({ name: 'code', shape: [codeLength] });
  const hidden = chain(
    equalizedDense(tf, 'hidden', code, styleLength, Math.SQRT2),
    leaky(tf, 'hidden'),
  );
  return tf.model({
    name: 'mapping',
    inputs: code,
    outputs: equalizedDense(tf, 'style', hidden, styleLength, Math.SQRT2),
  });
}

/**
 * How images of this shape are synthesized: from a grid whose longer side has at most 4 positions,
 * which is doubled so many times.
 */
export function layoutOf([height, width]: readonly number[]) {
  let doublings = 2;
  while (4 << doublings < Math.max(height!, width!)) doublings += 1;
  const [rows, columns] = [height!, width!].map((side) => Math.ceil(side / (1 << doublings))) as [
    number,
    number,
  ];
  return {
    doublings,
    rows,
    columns,
    noiseShape: [rows << (doublings - 1), columns << (doublings - 1), 1],
  };
}

/**
 * StyleGAN2's synthesis network, with its skip connections. Two things make it cheaper: a
 * convolution comes before each doubling and not after it, and the last resolution has no other.
 * All doublings are bilinear, so no weight belongs to even or odd pixels: with transposed
 * convolutions or a pixel shuffle, the discriminator brings stripes.
 */
export function synthesisNetwork(tf: Tf, shape: readonly number[], width: number): LayersModel {
  const { layers } = tf;
  const { doublings, rows, columns, noiseShape } = layoutOf(shape);
  const [coarse, fine] = ['coarse', 'fine'].map((name) =>
    tf.input({ name, shape: [styleLength] }),
  ) as [Features, Features];
  const noise = tf.input({ name: 'noise', shape: noiseShape });
  // Images of less than 64 pixels do without the thinnest layers.
  const channelsAfter = (doubling: number): number =>
    Math.ceil(width * channelShares[Math.max(4, doublings) - doubling]!);
  const double = (name: string): Layer =>
    layers.upSampling2d({ name: `${name}-doubled`, size: [2, 2], interpolation: 'bilinear' });
  const convolve = (name: string, filters: number, ...inputs: Features[]): Features =>
    modulatedConv2d(tf, { name, filters, kernelSize: 3 }).apply(inputs) as Features;

  // StyleGAN2 begins with a constant. A dense layer learns the layout of images sooner.
  let features = chain(
    equalizedDense(tf, 'start', coarse, rows * columns * channelsAfter(1)),
    leaky(tf, 'start'),
    layers.reshape({ name: 'grid', targetShape: [rows, columns, channelsAfter(1)] }),
  );
  let image: Features | undefined;
  for (let doubling = 1; doubling <= doublings; doubling += 1) {
    const name = `block${doubling}`;
    const channels = channelsAfter(doubling);
    const style = doubling <= 2 ? coarse : fine;
    features = chain(
      convolve(`${name}-conv1`, channels, features, style),
      double(name),
      leaky(tf, `${name}-conv1`),
    );
    if (doubling < doublings)
      features = chain(
        convolve(`${name}-conv2`, channels, features, style, noise),
        leaky(tf, `${name}-conv2`),
      );
    const toRgb = modulatedConv2d(tf, {
      name: `${name}-rgb`,
      filters: shape[2]!,
      kernelSize: 1,
      demodulate: false,
    });
    const colours = toRgb.apply([features, fine]) as Features;
    image =
      image === undefined
        ? colours
        : (layers
            .add({ name: `${name}-sum` })
            .apply([chain(image, double(`${name}-rgb`)), colours]) as Features);
  }
  const margins = [rows, columns].map((side, axis) => [0, (side << doublings) - shape[axis]!]) as [
    [number, number],
    [number, number],
  ];
  const outputs = chain(
    image!,
    layers.cropping2D({ name: 'cut', cropping: margins }),
    layers.rescaling({ name: 'image', scale: 0.15 }),
  );
  return tf.model({ name: 'synthesis', inputs: [coarse, fine, noise], outputs });
}
