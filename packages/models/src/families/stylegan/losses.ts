/** The losses of `stylegan`, and the random inputs that they read. */
import {
  type Apply,
  augment,
  augmentationNoiseSize,
  type InputSpec,
  type PhaseContext,
  type PhaseResult,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { oneHot } from '../../layers/one-hot.ts';
import { resnetFeatures } from '../resnet/resnet.ts';
import { project, projectedChannels, reverseGradient } from './discriminator.ts';
import { thumbnails } from './encoder.ts';
import { codeLength, layoutOf, onSphere, sampleCodes } from './generator.ts';

/** The values of black and white pixels. */
export const range = [-1, 1] as const;
/**
 * Deviation of the noise that is added to codes, which have a deviation of 1. It makes the images
 * between two codes plausible.
 */
const codeNoise = 0.2;
/** Share of a batch that is new images, and not reconstructions, after the warm start. */
const sampledShare = 0.25;
/**
 * Share of a batch whose colours are changed, which only the fine style is told. So the coarse one
 * learns shapes, and styles can be mixed.
 */
const tintedShare = 0.125;
/** The prior learns from this many points on the way to each code: they cost next to nothing. */
const pointsPerCode = 8;

export type Networks = 'mean' | 'encoder' | 'prior' | 'mapping' | 'synthesis' | 'discriminator';
type Inputs = 'z' | 'noise' | 'jitter' | 'starts' | 'times' | 'role' | 'tint' | 'dice';
type Context = PhaseContext<Networks, Inputs, 'image' | 'label', 'resnet'>;

interface Balance {
  readonly warmStart: number;
  readonly adversarial: number;
}

export function inputsFor(shape: readonly number[]): Record<Inputs, InputSpec> {
  return {
    z: { shape: [codeLength], distribution: 'normal' },
    noise: { shape: layoutOf(shape).noiseShape, distribution: 'normal' },
    jitter: { shape: [codeLength], distribution: 'normal' },
    /** Flow matching for the prior of codes: the noise x0 and the time t. */
    starts: { shape: [pointsPerCode, codeLength], distribution: 'normal' },
    times: { shape: [pointsPerCode, 1], distribution: 'uniform' },
    /** Decides whether an image is new, tinted, or a plain reconstruction. */
    role: { shape: [1], distribution: 'uniform' },
    tint: { shape: [shape[2]!, shape[2]!], distribution: 'uniform' },
    dice: { shape: [augmentationNoiseSize], distribution: 'uniform' },
  };
}

/** The sum of all losses. Each network gets gradients only from those that are meant for it. */
export function lossOf(
  context: Context,
  classes: number,
  { warmStart, adversarial }: Balance,
): PhaseResult {
  const { tf, networks, image, step, role, noise, dice } = context;
  const isAdversarial = tf.cast(tf.greaterEqual(step, warmStart), 'float32');
  const isSampled = tf.mul(tf.cast(tf.less(role, sampledShare), 'float32'), isAdversarial);
  const target = tinted(
    tf,
    image,
    context.tint,
    tf.cast(tf.greater(role, 1 - tintedShare), 'float32'),
  );
  const { coarse, fine, prior, centering } = codesOf(
    context,
    target,
    oneHot(tf, context.label, classes),
    isSampled,
  );
  const generated = softClip(
    tf,
    networks.synthesis(networks.mapping(coarse), networks.mapping(fine), noise),
  );

  // Both get the same changes, so their features can be compared. Shifts by odd numbers of pixels
  // hide the ResNet's strides.
  const [real, fake] = [target, generated].map((images) => {
    const changed = augment(tf, images, dice, { shift: 0.06, colour: 0.2 }, range);
    return resnetFeatures(tf, networks.resnet, changed, {
      stages: projectedChannels.length,
      range,
    });
  }) as [Tensor[], Tensor[]];
  const weights = tf.div(tf.sub(1, isSampled), tf.sub(1, tf.mul(isAdversarial, sampledShare)));
  const overReconstructions = (errors: Tensor): Tensor =>
    tf.mean(tf.mul(tf.mean(tf.reshape(errors, [image.shape[0], -1]), 1, true), weights));
  const error = tf.sub(generated, target);
  // The squared error keeps thin shapes from vanishing into their background.
  const pixels = overReconstructions(tf.add(tf.abs(error), tf.square(error)));
  const perceptual = averageOf(
    tf,
    real.map((each, stage) => overReconstructions(featureErrors(tf, fake[stage]!, each))),
  );

  const judged = (features: Tensor[]): Tensor[] => [
    ...networks.discriminator(...features.map((each, stage) => project(tf, each, stage))),
  ];
  const onReal = judged(real).map((logits) => tf.mean(tf.relu(tf.sub(1, logits))));
  const reversed = fake.map((each) =>
    reverseGradient(tf, each, tf.mul(isAdversarial, adversarial)),
  );
  const onFake = judged(reversed).map((logits) => tf.mean(tf.relu(tf.add(1, logits))));
  const hinge = tf.add(averageOf(tf, onReal), averageOf(tf, onFake));
  return {
    loss: tf.addN([pixels, perceptual, hinge, prior, centering]),
    metrics: { pixels, perceptual, hinge, prior },
  };
}

/**
 * The codes from which a batch is generated, and the losses of the prior and of the mean thumbnail.
 */
function codesOf(
  { tf, networks, image, z, jitter, starts, times }: Context,
  target: Tensor,
  classes: Tensor,
  isSampled: Tensor,
) {
  const thumbnail = thumbnails(tf, image);
  const mean = networks.mean(tf.ones([image.shape[0], 1]));
  const fixedMean = withoutGradient(tf, () => mean);
  const encode = (pixels: Tensor): Tensor =>
    onSphere(tf, networks.encoder(tf.sub(pixels, fixedMean)));
  const code = encode(thumbnail);
  const sampled = withoutGradient(tf, () => sampleCodes(tf, networks.prior, z, classes));
  const used = (own: Tensor): Tensor => {
    const noisy = tf.div(
      tf.add(own, tf.mul(jitter, codeNoise)),
      Math.sqrt(1 + codeNoise * codeNoise),
    );
    return between(tf, noisy, sampled, isSampled);
  };
  const fixedCode = withoutGradient(tf, () => code);
  return {
    coarse: used(code),
    fine: used(encode(thumbnails(tf, target))),
    prior: flowMatching(tf, networks.prior, fixedCode, classes, starts, times),
    centering: tf.mean(tf.squaredDifference(thumbnail, mean)),
  };
}

/**
 * The error of the prior's velocities, at points on the straight ways from `starts` [n, points,
 * length] to each code [n, length].
 */
function flowMatching(
  tf: Tf,
  prior: Apply,
  codes: Tensor,
  classes: Tensor,
  starts: Tensor,
  times: Tensor,
): Tensor {
  const rows = (values: Tensor): Tensor => tf.reshape(values, [-1, values.shape[2]!]);
  const velocity = tf.sub(tf.expandDims(codes, 1), starts);
  const repeated = tf.mul(tf.expandDims(classes, 1), tf.onesLike(times));
  const predicted = prior(
    rows(tf.add(starts, tf.mul(velocity, times))),
    rows(times),
    rows(repeated),
  );
  return tf.mean(tf.squaredDifference(predicted, rows(velocity)));
}

/** Absolute errors of features, relative to how much each channel varies over the real image. */
function featureErrors(tf: Tf, fake: Tensor, real: Tensor): Tensor {
  const deviation = tf.sqrt(tf.moments(real, [1, 2], true).variance);
  const scale = tf.add(deviation, tf.add(tf.mul(tf.mean(deviation, 3, true), 0.5), 1e-3));
  return tf.div(tf.mean(tf.abs(tf.sub(fake, real)), [1, 2], true), scale);
}

/**
 * Replaces each colour channel of the chosen images by a random mixture of all. White, grey and
 * black stay.
 */
function tinted(tf: Tf, images: Tensor, tint: Tensor, isChosen: Tensor): Tensor {
  const channels = images.shape[3]!;
  const mixing = between(
    tf,
    tf.eye(channels),
    tf.softmax(tf.mul(tint, 4)),
    tf.expandDims(isChosen, 1),
  );
  return tf.reshape(
    tf.matMul(tf.reshape(images, [images.shape[0], -1, channels]), mixing, false, true),
    images.shape,
  );
}

/**
 * Clips pixels, but for a tenth: backgrounds come out pure white, and a pixel that is wrongly
 * beyond the range still has a gradient.
 */
function softClip(tf: Tf, images: Tensor): Tensor {
  return between(tf, tf.clipByValue(images, ...range), images, 0.1);
}

function between(tf: Tf, from: Tensor, to: Tensor, share: Tensor | number): Tensor {
  return tf.add(from, tf.mul(tf.sub(to, from), share));
}

function averageOf(tf: Tf, terms: Tensor[]): Tensor {
  return tf.div(tf.addN(terms), terms.length);
}

/** PyTorch's `no_grad`: the tape sees one operation, whose only input is a constant. */
function withoutGradient(tf: Tf, compute: () => Tensor): Tensor {
  return tf.customGrad(() => ({ value: tf.clone(compute()), gradFunc: () => tf.scalar(0) }))(
    tf.scalar(0),
  );
}
