import type { Tensor, Tf } from '@lockstep/shared';

export type Features = ReturnType<Tf['input']>;
export type Layer = { apply: (input: Features) => unknown };

export function chain(input: Features, ...layers: Layer[]): Features {
  return layers.reduce((features, layer) => layer.apply(features) as Features, input);
}

/**
 * The network gets the angle at which image and noise are mixed as the cosines and sines of this
 * many of its multiples.
 */
export const frequencies = 8;

/** Converts angles [n, 1] to the cosines and sines of their multiples: [n, 2 * frequencies]. */
export function wavesOf(tf: Tf, angle: Tensor): Tensor {
  const multiples = tf.mul(angle, tf.range(1, frequencies + 1));
  return tf.concat([tf.cos(multiples), tf.sin(multiples)], 1);
}

/**
 * Connects the positions in an image, channel by channel, by dense layers instead of attention
 * (Tolstikhin et al. 2021, "MLP-Mixer").
 */
export function mixer(tf: Tf, name: string, input: Features): Features {
  const { layers } = tf;
  const [, height, width, channels] = input.shape as [null, number, number, number];
  const positions = height * width;
  const change = chain(
    input,
    layers.layerNormalization({ name: `${name}-norm` }),
    layers.reshape({ name: `${name}-points`, targetShape: [positions, channels] }),
    layers.permute({ name: `${name}-channels`, dims: [2, 1] }),
    layers.dense({ name: `${name}-hidden`, units: 2 * positions }),
    layers.activation({ name: `${name}-swish`, activation: 'swish' }),
    layers.dense({ name: `${name}-change`, units: positions, kernelInitializer: 'zeros' }),
    layers.permute({ name: `${name}-back`, dims: [2, 1] }),
    layers.reshape({ name: `${name}-grid`, targetShape: [height, width, channels] }),
  );
  return layers.add({ name: `${name}-sum` }).apply([input, change]) as Features;
}
