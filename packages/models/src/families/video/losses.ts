/** The losses of the autoencoder and the flow, and the scores of predictions. */
import type { PhaseResult, Tensor, Tf } from '@lockstep/shared';
import { blend, type Model } from './model.ts';
import { filledIn } from './sampling.ts';

/**
 * Deviation of the noise on the codes that the decoder learns from. It makes the decoder forgive
 * the errors of the flow.
 */
const codeNoise = 0.2;
/**
 * Extra weight of the errors in what moves. Without it, the autoencoder spends itself on what
 * stands still, and limbs blur.
 */
const motionWeight = 3;
/**
 * Weight of the codes' changes in time, and the steps in which it rises from 0. Codes that change
 * smoothly are easier to generate.
 */
const smoothWeight = 0.5;
const smoothSteps = 250;
/**
 * The flow learns from each clip with this many noises and masks, which saves encoding as many
 * clips.
 */
export const repeats = 4;

/**
 * The error of each clip counts by its logarithm, so that `smoothWeight` suits easy data and hard
 * data.
 */
export function reconstructionLoss(
  tf: Tf,
  model: Model,
  images: Tensor,
  jitter: Tensor,
  step: Tensor,
): PhaseResult {
  const { centred } = model.centre(images);
  const codes = model.codesOf(centred);
  const difference = tf.sub(model.levelsOf(tf.add(codes, tf.mul(jitter, codeNoise))), centred);
  // Levels below black or above white are no error, so that plain backgrounds come out plain.
  const outwards = tf.sub(tf.floor(centred), tf.floor(tf.sub(1, centred)));
  const error = tf.mul(
    difference,
    tf.cast(tf.lessEqual(tf.mul(difference, outwards), 0), 'float32'),
  );
  // The error of what moves is the whole error, less that of the mean frame.
  const whole = tf.mean(tf.square(error), [1, 2, 3]);
  const still = tf.mean(tf.square(tf.mean(error, 1)), [1, 2]);
  const weighted = tf.add(whole, tf.mul(tf.sub(whole, still), motionWeight));
  const changesOf = (all: Tensor): Tensor =>
    tf.sub(tf.slice(all, [0, 1]), tf.slice(all, [0, 0], [-1, all.shape[1]! - 1]));
  const speeds = changesOf(codes);
  const turns = model.frames > 2 ? tf.mean(tf.square(changesOf(speeds))) : 0;
  const roughness = tf.add(tf.mul(tf.mean(tf.square(speeds)), 0.25), turns);
  const penalty = tf.mul(roughness, tf.mul(tf.minimum(tf.div(step, smoothSteps), 1), smoothWeight));
  return {
    loss: tf.add(tf.mean(tf.log1p(tf.mul(weighted, 1e4))), penalty),
    metrics: { pixelError: tf.mean(whole) },
  };
}

/**
 * Which frames are given, [n, frames, 1]: none in four of ten clips, the first ones in another
 * four, and any in the rest.
 */
function knownFrames(tf: Tf, task: Tensor, share: Tensor, ofFrames: Tensor): Tensor {
  const frames = ofFrames.shape[1]!;
  const isBelow = (a: Tensor, b: Tensor | number): Tensor => tf.cast(tf.less(a, b), 'float32');
  const first = isBelow(tf.range(0, frames), tf.mul(share, 0.625 * frames));
  return tf.expandDims(
    tf.mul(
      tf.sub(1, isBelow(task, 0.4)),
      blend(tf, isBelow(task, 0.8), first, isBelow(ofFrames, share)),
    ),
    2,
  );
}

/**
 * Flow matching: the squared error of the velocity on the straight line from noise to the states,
 * for the frames that are not given.
 */
export function flowLoss(
  tf: Tf,
  model: Model,
  images: Tensor,
  label: Tensor,
  noises: Tensor,
  dice: Tensor,
): PhaseResult {
  const { frames } = model;
  const repeated = (rows: Tensor): Tensor =>
    tf.tile(tf.reshape(rows, [label.shape[0], -1]), [1, repeats]);
  const noise = tf.reshape(noises, [-1, ...noises.shape.slice(2)]);
  const states = tf.reshape(repeated(model.encode(images)), noise.shape);
  const [place, task, share, ofFrames] = tf.split(
    tf.reshape(dice, [-1, 3 + frames]),
    [1, 1, 1, frames],
    1,
  );
  // Frames repeat one another, so a clip shows through much noise: most times are early.
  const time = tf.square(place!);
  const isKnown = knownFrames(tf, task!, share!, ofFrames!);
  const mixture = blend(tf, tf.maximum(isKnown, tf.expandDims(time, 2)), states, noise);
  const error = tf.sub(
    model.velocity(
      mixture,
      time,
      isKnown,
      tf.reshape(repeated(model.oneHot(label)), [-1, model.classes]),
    ),
    tf.sub(states, noise),
  );
  return { loss: tf.mean(tf.square(tf.mul(error, tf.sub(1, isKnown)))) };
}

/**
 * Squared errors of the second half of each clip: of one sample that continues the first half, and
 * of two guesses that need no model.
 */
export function predictionErrors(
  tf: Tf,
  model: Model,
  images: Tensor,
  label: Tensor,
  noise: Tensor,
): Record<string, Tensor> {
  const { frames, rows, columns } = model;
  const clips = model.shaped(images);
  const known = Math.floor(frames / 2);
  const first = tf.reshape(tf.cast(tf.less(tf.range(0, frames), known), 'float32'), [
    1,
    frames,
    1,
    1,
  ]);
  const kept = tf.tile(first, [clips.shape[0], 1, rows * columns, 1]);
  const rest = (all: Tensor): Tensor => tf.slice(all, [0, known]);
  const errorOf = (guess: Tensor | number): Tensor =>
    tf.mean(tf.square(tf.sub(rest(clips), guess)));
  return {
    predictionError: errorOf(
      rest(filledIn(tf, model, noise, label, { clips, kept, strength: 1, hasHoles: false })),
    ),
    lastFrameError: errorOf(tf.slice(clips, [0, known - 1], [-1, 1])),
    blackFrameError: errorOf(0),
  };
}
