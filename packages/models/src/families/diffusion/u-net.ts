import type { Tensor, Tf } from '@lockstep/shared';
import { chain, type Features, type Layer } from '../../layers/chain.ts';

/** Short forms of the layers that networks of diffusion models are made of. */
export function layersOf({ layers }: Tf) {
  return {
    add: (name: string, ...terms: Features[]) => layers.add({ name }).apply(terms) as Features,
    dense: (name: string, units: number, kernelInitializer = 'glorotNormal'): Layer =>
      layers.dense({ name, units, kernelInitializer }),
    norm: (name: string): Layer => layers.layerNormalization({ name }),
    swish: (name: string): Layer => layers.activation({ name, activation: 'swish' }),
    reshape: (name: string, ...targetShape: number[]): Layer =>
      layers.reshape({ name, targetShape }),
  };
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
