/**
 * The encoder, which gives each training image its code. It reads thumbnails: a code only has to
 * tell images apart, and keep similar ones near.
 */
import type { LayersModel, Tensor, Tensor4D, Tf } from '@lockstep/shared';
import { chain } from '../../layers/chain.ts';
import { codeLength, equalizedDense, leaky } from './generator.ts';

/** The side of the squares that become one pixel of a thumbnail, which has about 16 x 16. */
function poolOf([height, width]: readonly number[]): number {
  return Math.min(Math.ceil(Math.max(height!, width!) / 16), height!, width!);
}

function thumbnailLength(shape: readonly number[]): number {
  return Math.floor(shape[0]! / poolOf(shape)) * Math.floor(shape[1]! / poolOf(shape)) * shape[2]!;
}

export function thumbnails(tf: Tf, images: Tensor): Tensor {
  const pool = poolOf(images.shape.slice(1));
  return tf.reshape(tf.avgPool(images as Tensor4D, pool, pool, 'valid'), [images.shape[0], -1]);
}

/**
 * Learns the mean thumbnail, from an input of ones. Unless it is subtracted, what all images share
 * hides what tells them apart.
 */
export function meanNetwork(tf: Tf, shape: readonly number[]): LayersModel {
  const mean = tf.layers.dense({
    name: 'mean',
    inputShape: [1],
    units: thumbnailLength(shape),
    useBias: false,
    kernelInitializer: 'zeros',
  });
  return tf.sequential({ name: 'mean', layers: [mean] });
}

export function encoderNetwork(tf: Tf, shape: readonly number[]): LayersModel {
  const thumbnail = tf.input({ name: 'thumbnail', shape: [thumbnailLength(shape)] });
  const hidden = chain(equalizedDense(tf, 'hidden', thumbnail, 128, 4), leaky(tf, 'hidden'));
  return tf.model({
    name: 'encoder',
    inputs: thumbnail,
    outputs: equalizedDense(tf, 'code', hidden, codeLength),
  });
}
