/**
 * The networks as functions. Clips are [n, frames, pixels, channels]. Their states, which the flow
 * generates, are [n, frames, length]: the code of each frame and then, if the model follows a
 * subject, its position.
 */
import type { Apply, Tensor, Tf } from '@lockstep/shared';
import { oneHot } from '../../layers/one-hot.ts';
import { type Sizes, waveCount } from './networks.ts';
import { moved, subjectOffsets } from './subject.ts';

export type Networks = Readonly<Record<'encoder' | 'decoder' | 'flow', Apply>>;
export type Model = ReturnType<typeof modelOf>;

/**
 * A position is counted in these parts of a frame's longer side. That makes it larger than the
 * noise, so the flow settles the path first.
 */
const positionUnit = 1 / 16;

/** Interpolates between two tensors: `a` where `share` is 1, and `b` where it is 0. */
export const blend = (tf: Tf, share: Tensor, a: Tensor, b: Tensor): Tensor =>
  tf.add(tf.mul(share, a), tf.mul(tf.sub(1, share), b));

export function modelOf(tf: Tf, networks: Networks, sizes: Sizes) {
  const { frames, rows, columns, channels, code, classes, follows } = sizes;
  const unit = positionUnit * Math.max(rows, columns);
  const shaped = (clips: Tensor): Tensor =>
    tf.reshape(clips, [-1, frames, rows * columns, channels]);
  /**
   * The frames that the autoencoder sees, and by how many pixels their subject was off the middle.
   */
  const centre = (clips: Tensor): { readonly centred: Tensor; readonly offsets?: Tensor } => {
    if (!follows) return { centred: shaped(clips) };
    const offsets = subjectOffsets(tf, shaped(clips), sizes);
    return { centred: moved(tf, shaped(clips), tf.neg(offsets), sizes), offsets };
  };
  /** Codes have a mean square of 1, like the noise that the flow begins with. */
  const codesOf = (centred: Tensor): Tensor => {
    const levels = tf.reshape(centred, [-1, rows * columns * channels]);
    // Without its mean, a frame on white is learned as fast as one on black.
    const mean = tf.mean(levels, 1, true);
    const codes = networks.encoder(tf.sub(levels, mean), mean);
    return tf.reshape(tf.mul(codes, tf.rsqrt(tf.add(tf.mean(tf.square(codes), 1, true), 1e-6))), [
      -1,
      frames,
      code,
    ]);
  };
  /** Centred frames, whose levels may lie outside of 0 to 1. */
  const levelsOf = (codes: Tensor): Tensor =>
    shaped(networks.decoder(tf.reshape(codes, [-1, code])));
  const draw = (states: Tensor): Tensor =>
    tf.clipByValue(levelsOf(tf.slice(states, [0, 0, 0], [-1, -1, code])), 0, 1);
  const place = (centred: Tensor, states: Tensor): Tensor =>
    follows ? moved(tf, centred, tf.mul(tf.slice(states, [0, 0, code]), unit), sizes) : centred;
  return {
    ...sizes,
    shaped,
    centre,
    codesOf,
    levelsOf,
    draw,
    place,
    oneHot: (label: Tensor): Tensor => oneHot(tf, label, classes),
    decode: (states: Tensor): Tensor => place(draw(states), states),
    encode(clips: Tensor): Tensor {
      const { centred, offsets } = centre(clips);
      return offsets === undefined
        ? codesOf(centred)
        : tf.concat([codesOf(centred), tf.div(offsets, unit)], 2);
    },
    /**
     * Predicts the velocity from noise towards the states of the frames. `time`: [n, 1], from 0
     * (noise) to 1 (states). `isKnown`: [n, frames, 1], 1 for the frames whose `mixture` is their
     * state.
     */
    velocity(mixture: Tensor, time: Tensor, isKnown: Tensor, ofClass: Tensor): Tensor {
      const angles = tf.mul(time, tf.mul(tf.range(1, waveCount + 1), Math.PI / 2));
      // What is given has inputs of its own, so that the network need not tell it from noise.
      const parted = (part: Tensor): Tensor =>
        tf.concat([tf.mul(part, tf.sub(1, isKnown)), tf.mul(part, isKnown), isKnown], 2);
      const path = follows ? [parted(tf.slice(mixture, [0, 0, code]))] : [];
      return networks.flow(
        parted(mixture),
        tf.concat([tf.cos(angles), tf.sin(angles), ofClass], 1),
        ...path,
      );
    },
  };
}
