/** Generates clips: from noise alone, or around given frames and pixels. */
import { type EditSource, iterate, type Tensor, type Tf } from '@lockstep/shared';
import { blend, type Model } from './model.ts';

/**
 * The noise is multiplied by this where a part of the clip is given: a likely continuation is
 * wanted more than a surprising one.
 */
const editingNoise = 0.5;
/**
 * The mean squared change of a pixel's levels, from 0 to 1, at which it gets half of the details of
 * a given frame.
 */
const stillWithin = 0.002;

/** The starting point of sampling, if that is not noise alone. */
interface Guide {
  readonly states: Tensor;
  /** [n, frames, 1]: 1 for the frames that keep their states. */
  readonly isKnown: Tensor;
  readonly strength: number;
  /** Changes the states that a step predicts. */
  readonly correct: (states: Tensor) => Tensor;
}

/** Follows the flow from noise to states, in steps that are short at first. */
function sampleStates(tf: Tf, model: Model, noise: Tensor, label: Tensor, guide?: Guide): Tensor {
  const { drawingSteps, temperature, frames } = model;
  const ones = tf.ones([noise.shape[0], 1]);
  const oneHot = model.oneHot(label);
  const { isKnown = tf.zeros([noise.shape[0], frames, 1]), strength = 1 } = guide ?? {};
  const timeAt = (step: number): number => (1 - strength + (strength * step) / drawingSteps) ** 2;
  const start = tf.mul(noise, temperature * (1 - timeAt(0)));
  const withKnownFrames = (states: Tensor): Tensor =>
    guide === undefined ? states : blend(tf, isKnown, guide.states, states);
  const first =
    guide === undefined ? start : withKnownFrames(tf.add(start, tf.mul(guide.states, timeAt(0))));
  return iterate(tf, drawingSteps, first, (mixture, step) => {
    const time = timeAt(step);
    const next = timeAt(step + 1);
    const predicted = tf.add(
      mixture,
      tf.mul(model.velocity(mixture, tf.mul(ones, time), isKnown, oneHot), 1 - time),
    );
    const states = withKnownFrames(guide?.correct(predicted) ?? predicted);
    return tf.add(
      mixture,
      tf.mul(tf.sub(states, mixture), time < 1 ? (next - time) / (1 - time) : 0),
    );
  });
}

export const generated = (tf: Tf, model: Model, noise: Tensor, label: Tensor): Tensor =>
  model.decode(sampleStates(tf, model, noise, label));

export function edited(
  tf: Tf,
  model: Model,
  noise: Tensor,
  label: Tensor,
  { image, mask, strength }: EditSource,
): Tensor {
  const { frames, rows, columns } = model;
  const forEach = (one: Tensor): Tensor =>
    tf.tile(tf.reshape(one, [1, frames, rows * columns, -1]), [noise.shape[0], 1, 1, 1]);
  const kept = forEach(mask === undefined ? tf.zeros([frames * rows * columns]) : tf.sub(1, mask));
  return filledIn(tf, model, noise, label, {
    clips: forEach(image),
    kept,
    strength,
    hasHoles: true,
  });
}

interface Gaps {
  readonly clips: Tensor;
  /** [n, frames, pixels, 1]: 1 for the pixels that stay. */
  readonly kept: Tensor;
  readonly strength: number;
  /** False if each frame is kept or generated as a whole, which is quicker. */
  readonly hasHoles: boolean;
}

/**
 * Generates the pixels that are not kept. Whole frames are given to the flow. For a frame with a
 * hole, each step pastes the kept pixels into the predicted frame, and moves its state by as much
 * as that changes what the encoder gives.
 */
export function filledIn(
  tf: Tf,
  model: Model,
  noise: Tensor,
  label: Tensor,
  { clips, kept, strength, hasHoles }: Gaps,
): Tensor {
  const isKnown = tf.min(kept, 2);
  const correct = (states: Tensor): Tensor => {
    if (!hasHoles) return states;
    const predicted = model.decode(states);
    return tf.add(
      states,
      tf.sub(model.encode(blend(tf, kept, clips, predicted)), model.encode(predicted)),
    );
  };
  const states = sampleStates(tf, model, tf.mul(noise, editingNoise), label, {
    states: model.encode(clips),
    isKnown,
    strength,
    correct,
  });
  const centred = withDetails(tf, model.draw(states), model.centre(clips).centred, isKnown);
  return blend(tf, kept, clips, model.place(centred, states));
}

/**
 * Adds what the autoencoder has lost of the nearest given frame, wherever the drawn frames show no
 * change. So backgrounds stay sharp.
 */
function withDetails(tf: Tf, drawn: Tensor, clips: Tensor, isKnown: Tensor): Tensor {
  const [count, frames] = clips.shape as [number, number];
  const times = tf.range(0, frames);
  // Of two frames at the same distance, the earlier one is nearer.
  const distance = tf.abs(tf.sub(tf.expandDims(tf.sub(times, 0.25), 1), times));
  const nearness = tf.mul(tf.sub(frames, distance), tf.reshape(isKnown, [count, 1, frames]));
  const choice = tf.cast(
    tf.greaterEqual(nearness, tf.maximum(tf.max(nearness, 2, true), 0.5)),
    'float32',
  );
  const nearest = (all: Tensor): Tensor =>
    tf.reshape(tf.matMul(choice, tf.reshape(all, [count, frames, -1])), clips.shape);
  const change = tf.mean(tf.square(tf.sub(drawn, nearest(drawn))), 3, true);
  const stillness = tf.div(stillWithin, tf.add(change, stillWithin));
  return tf.clipByValue(tf.add(drawn, tf.mul(stillness, nearest(tf.sub(clips, drawn)))), 0, 1);
}
