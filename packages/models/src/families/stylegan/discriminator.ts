/**
 * A projected discriminator (Sauer et al. 2021, arXiv:2111.01007): small heads on the features of a
 * frozen ResNet.
 */
import type { LayersModel, Tensor, Tf } from '@lockstep/shared';
import { chain } from '../../layers/chain.ts';
import { leaky } from './generator.ts';

/** Channels to which the features of each stage are projected, whatever the ResNet has. */
export const projectedChannels = [64, 128];

/** Returns a map of logits for each stage. Each judges patches, so images may have any size. */
export function discriminatorNetwork(tf: Tf): LayersModel {
  const inputs = projectedChannels.map((channels, stage) =>
    tf.input({ name: `stage${stage + 1}`, shape: [null, null, channels] }),
  );
  const outputs = inputs.map((input, stage) => {
    const name = `head${stage + 1}`;
    const convolution = (part: string, strides: number) => [
      tf.layers.conv2d({
        name: `${name}-${part}`,
        filters: 64,
        kernelSize: 3,
        strides,
        padding: 'same',
      }),
      leaky(tf, `${name}-${part}`),
    ];
    const logits = tf.layers.dense({ name: `${name}-logits`, units: 1 });
    return chain(
      input,
      ...convolution('down', 2),
      ...(stage === 0 ? [] : convolution('wide', 1)),
      logits,
    );
  });
  return tf.model({ name: 'discriminator', inputs, outputs });
}

/**
 * Normalizes the features of each image, and mixes their channels by a fixed matrix, so that no
 * head can rely on a few of them.
 */
export function project(tf: Tf, features: Tensor, stage: number): Tensor {
  const [count, height, width, channels] = features.shape as [number, number, number, number];
  const rows = tf.reshape(features, [count, -1]);
  const normalized = tf.mul(rows, tf.rsqrt(tf.add(tf.mean(tf.square(rows), 1, true), 1e-8)));
  const mixed = tf.matMul(
    tf.reshape(normalized, [-1, channels]),
    hadamard(tf, channels, projectedChannels[stage]!),
  );
  return tf.reshape(mixed, [count, height, width, -1]);
}

/** A corner of a Hadamard matrix, which is orthogonal, and the same on every machine. */
function hadamard(tf: Tf, rows: number, columns: number): Tensor {
  const values = Float32Array.from({ length: rows * columns }, (_, index) => {
    let sign = 1;
    for (let bits = Math.floor(index / columns) & (index % columns); bits > 0; bits &= bits - 1)
      sign = -sign;
    return sign / Math.sqrt(rows);
  });
  return tf.tensor2d(values, [rows, columns]);
}

/**
 * Passes values on, and multiplies their gradient by `-factor`: what comes before learns to raise
 * the loss that follows.
 */
export function reverseGradient(tf: Tf, values: Tensor, factor: Tensor): Tensor {
  return tf.customGrad((input, scale, save) => {
    (save as (tensors: Tensor[]) => void)([scale as Tensor]);
    return {
      value: tf.clone(input as Tensor),
      gradFunc: (dy: Tensor, [saved]: Tensor[]) => [
        tf.mul(dy, tf.neg(saved!)),
        tf.zerosLike(saved!),
      ],
    };
  })(values, factor);
}
