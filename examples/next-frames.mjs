/**
 * Predicts the next frame of a film from the four before it, as a change of the last one. Applied again and again, it continues a clip,
 * and fills a hole with what it expects there. docs/guides/media.md has the commands.
 */
import { defineRecipe } from 'lockstep';

const defaults = { frames: 8, side: 64, fps: 10, cell: 'auto', follow: 'false', width: 16 };

function recipeFor({ data: { clip }, settings: { frames, width } }) {
  const known = Math.floor(frames / 2);
  const [rows, columns, channels] = [clip.shape[0] / frames, clip.shape[1], clip.shape[2]];

  function predictor(tf) {
    const conv = (x, filters, more) =>
      tf.layers.conv2d({ filters, kernelSize: 3, padding: 'same', activation: 'relu', kernelInitializer: 'heUniform', ...more }).apply(x);
    const input = tf.input({ shape: [rows, columns, known * channels] });
    const fine = conv(input, width);
    const coarse = tf.layers.upSampling2d({}).apply(conv(conv(conv(fine, 2 * width, { strides: 2 }), 2 * width), width));
    const cropping = [rows, columns].map((size) => [0, size % 2]);
    const both = tf.layers.add().apply([fine, tf.layers.cropping2D({ cropping }).apply(coarse)]);
    // With zeros in the last layer, training begins with the last frame as its prediction.
    return tf.model({ inputs: input, outputs: conv(both, channels, { activation: 'linear', kernelInitializer: 'zeros' }) });
  }

  /** The network sees the last frame, and how the earlier ones differ from it. */
  function nextFrame({ tf, networks }, past) {
    const last = past.at(-1);
    const motion = past.slice(-known, -1).map((frame) => frame.sub(last).mul(4));
    return last.add(networks.predictor(tf.concat([...motion, last.sub(0.5)], 3)).mul(0.25));
  }

  /** Makes a whole clip of its first frames. */
  function continued(context, first) {
    const all = first.slice(0, known);
    while (all.length < frames) all.push(nextFrame(context, all));
    return all;
  }

  /** The mean squared errors of a clip's second half: as predicted, and with the last known frame in its place. */
  function errors(context) {
    const real = context.tf.split(context.clip, frames, 1);
    const errorOf = (guess) =>
      context.tf
        .concat(guess.slice(known), 1)
        .sub(context.tf.concat(real.slice(known), 1))
        .square()
        .mean();
    return { error: errorOf(continued(context, real)), lastFrameError: errorOf(real.map(() => real[known - 1])) };
  }

  /** The model invents no scene, so previews show how it continues a dark dot that moves over grey. */
  function generate(context) {
    const { tf, dot } = context;
    const [start, speed] = tf.split(dot.reshape([-1, 1, 1, 4]), 2, 3);
    const pixels = tf.stack(tf.meshgrid(tf.range(0, rows), tf.range(0, columns), { indexing: 'ij' }), 2);
    const centreAt = (time) => tf.add(start.mul([rows, columns]), speed.sub(0.5).mul(2 * time));
    const frameAt = (time) => pixels.sub(centreAt(time)).square().sum(3, true).div(4).minimum(0.6).tile([1, 1, 1, channels]);
    return tf.concat(continued(context, [...Array(known).keys()].map(frameAt)), 1);
  }

  /** Replaces the masked pixels of each frame with their prediction from the frames before it. */
  function edit(context, { image, mask }) {
    const { tf, dot } = context;
    const [given, holes] = [image, mask].map((each) => tf.split(each, frames, 1));
    const filled = (time, guess) => given[time].mul(tf.sub(1, holes[time])).add(guess.mul(holes[time]));
    // Before the clip, each pixel is taken to be as it is first seen, and grey if it never is.
    const all = Array(known).fill(given.reduceRight((later, _, time) => filled(time, later), tf.scalar(0.5)));
    for (let time = 0; time < frames; time += 1) all.push(filled(time, nextFrame(context, all)));
    return tf.concat(all.slice(known), 1).tile([dot.shape[0], 1, 1, 1]);
  }

  return {
    name: 'next-frames',
    batchSize: 8,
    epochs: 10,
    data: { clip: { ...clip, range: [0, 1] } },
    inputs: { dot: { shape: [4], distribution: 'uniform' } },
    networks: { predictor },
    phases: [{ loss: (context) => errors(context).error.mul(100) }],
    evaluations: [{ metrics: errors }],
    optimizers: { predictor: { kind: 'adam', learningRate: 2e-3, clipNorm: 1, schedule: { kind: 'cosine', warmupSteps: 20, to: 0.01 } } },
    generate,
    edit,
  };
}

export default defineRecipe(recipeFor, defaults, { medium: 'video' });
