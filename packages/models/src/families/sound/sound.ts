/**
 * Generates short sounds, by class or without: a diffusion model of their log-mel spectrograms.
 * Three things make it learn in minutes:
 *
 * - It convolves over time alone. All bands of four frames are the channels of one position, since
 *   a pattern does not mean the same at another frequency. Dense layers over the whole sound tie
 *   its beginning to its end.
 * - It predicts the clean spectrogram, not the noise, which could not pass through so narrow a
 *   network (Li & He 2025, arXiv:2511.13720).
 * - It works on cosine coefficients, in which fine patterns are amplified: see `coefficientsOf`.
 *
 * A tenth of the sounds have no class, for classifier-free guidance (Ho & Salimans 2022,
 * arXiv:2207.12598).
 */
import {
  type Apply,
  defineRecipe,
  iterate,
  type LayersModel,
  portableLog,
  type RealSpec,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { chain, type Features } from '../../layers/chain.ts';
import { oneHot } from '../../layers/one-hot.ts';
import { frequencies, layersOf, wavesOf } from '../diffusion/u-net.ts';
import { coefficientsOf, coefficientShape, levelsOf } from './coefficients.ts';

const batchSize = 64;
/**
 * The values of silence and of the loudest level. They give levels a mean near 0 and a standard
 * deviation near 1.
 */
const range = [-1, 3] as const;
/**
 * Natural logarithms of the noise's standard deviation at the time 0, where sampling begins, and at
 * the time 1.
 */
const firstLogNoise = 3.7;
const lastLogNoise = -0.9;
/** Share of the training sounds whose class is hidden from the network. */
const hiddenShare = 0.1;
/** About how many frames a run reads in all epochs together. */
const framesRead = 14_000_000;
/** The most epochs of a run. With more, the network learns the training sounds by heart. */
const mostEpochs = 300;

const defaults = {
  /** Channels of the network. */
  width: 192,
  /**
   * Effect of the class on generated sounds: 1 makes them as varied as the data, more makes them
   * clearer and more alike.
   */
  guidance: 2,
  /**
   * Share of the noise that sampling keeps over all its steps. 1 makes sounds as varied as the
   * model can, less makes them cleaner.
   */
  temperature: 0.8,
  /**
   * Number of steps from noise to a sound. Each calls the network twice, or once without classes.
   */
  samplingSteps: 20,
  /** The length of a sound and its sample rate in Hz. With 0 they are chosen from the data. */
  seconds: 0,
  rate: 0,
};

export const sound = defineRecipe<typeof defaults>(
  ({ data, samples, settings }) => {
    const { label } = data;
    checkSettings(settings);
    // Without data, as when its settings are listed, a recipe is given an image.
    const field = (data['spectrogram'] ?? data.image) as RealSpec;
    const shape = coefficientShape(field.shape);
    const epochs = Math.min(mostEpochs, Math.ceil(framesRead / field.shape[1]! / samples));
    return defineRecipe({
      name: 'sound',
      batchSize,
      epochs,
      onGpu: { batchSize: 4 * batchSize, epochs: Math.min(2 * mostEpochs, 8 * epochs) },
      data: { spectrogram: { ...field, range }, label },
      inputs: {
        noise: { shape, distribution: 'normal' },
        /** How far a spectrogram is on its way from noise, from 0 to 1. */
        time: { shape: [1], distribution: 'uniform' },
        /**
         * A random number for each sound, which decides whether its class is hidden from the
         * network.
         */
        dice: { shape: [1], distribution: 'uniform' },
      },
      networks: { denoiser: (tf) => network(tf, shape, label.classes, settings.width) },
      phases: [
        {
          name: 'denoising',
          updates: 'denoiser',
          inputs: ['spectrogram', 'label', 'noise', 'time', 'dice'],
          loss({ tf, networks, spectrogram, label: labels, noise, time, dice }) {
            const shown = tf.mul(
              oneHot(tf, labels, label.classes),
              tf.cast(tf.greater(dice, hiddenShare), 'float32'),
            );
            return { loss: squaredError(tf, networks.denoiser, spectrogram, shown, noise, time) };
          },
        },
      ],
      evaluations: [
        {
          name: 'test',
          inputs: ['spectrogram', 'label', 'noise', 'time'],
          metrics: ({ tf, networks, spectrogram, label: labels, noise, time }) => ({
            squaredError: squaredError(
              tf,
              networks.denoiser,
              spectrogram,
              oneHot(tf, labels, label.classes),
              noise,
              time,
            ),
          }),
        },
      ],
      optimizers: {
        denoiser: {
          kind: 'adam',
          learningRate: 3e-3,
          beta2: 0.99,
          clipNorm: 1,
          schedule: { kind: 'cosine', warmupSteps: 50, to: 0.01 },
          average: { decay: 0.99 },
        },
      },
      conditionedOn: 'label',
      generate: ({ tf, networks, noise, label: labels }) =>
        levelsOf(
          tf,
          sample(tf, networks.denoiser, noise, oneHot(tf, labels, label.classes), settings),
          field.shape,
        ),
    });
  },
  defaults,
  { medium: 'sound' },
);

function checkSettings({ width, temperature, samplingSteps }: typeof defaults): void {
  if (!(Number.isInteger(width) && width >= 4))
    throw new Error(`width must be a whole number of at least 4, not ${width}`);
  if (!(temperature > 0 && temperature <= 1))
    throw new Error(`temperature must be above 0 and at most 1, not ${temperature}`);
  if (!(Number.isInteger(samplingSteps) && samplingSteps > 0))
    throw new Error(`samplingSteps must be a whole number of at least 1, not ${samplingSteps}`);
}

/** The standard deviation of the noise at some times [n, 1], as [n, 1, 1]. */
function deviationAt(tf: Tf, time: Tensor): Tensor {
  return tf.reshape(
    tf.exp(tf.add(tf.mul(time, lastLogNoise - firstLogNoise), firstLogNoise)),
    [-1, 1, 1],
  );
}

/** Predicts clean coefficients from noisy ones. */
function denoise(tf: Tf, denoiser: Apply, noisy: Tensor, classes: Tensor, time: Tensor): Tensor {
  const scaled = tf.mul(noisy, tf.rsqrt(tf.add(tf.square(deviationAt(tf, time)), 1)));
  return denoiser(
    scaled,
    tf.concat([wavesOf(tf, tf.mul(time, Math.PI / 2)), tf.mul(classes, 3)], 1),
  );
}

/**
 * Errors grow about as the root of the noise's deviation. They are divided by it, so that all times
 * count alike.
 */
function squaredError(
  tf: Tf,
  denoiser: Apply,
  levels: Tensor,
  classes: Tensor,
  noise: Tensor,
  time: Tensor,
): Scalar {
  const clean = coefficientsOf(tf, levels);
  const deviation = deviationAt(tf, time);
  const predicted = denoise(tf, denoiser, tf.add(clean, tf.mul(noise, deviation)), classes, time);
  return tf.mean(tf.mul(tf.square(tf.sub(predicted, clean)), tf.rsqrt(deviation)));
}

/**
 * DDIM (Song, Meng & Ermon 2021, arXiv:2010.02502): each step keeps a share of what the network
 * takes for noise.
 */
function sample(
  tf: Tf,
  denoiser: Apply,
  noise: Tensor,
  classes: Tensor,
  settings: typeof defaults,
): Tensor {
  const { guidance, temperature, samplingSteps } = settings;
  const ones = tf.ones([noise.shape[0], 1]);
  const kept = tf.exp(
    tf.scalar((lastLogNoise - firstLogNoise + portableLog(temperature)) / samplingSteps),
  );
  const first = {
    noisy: tf.mul(noise, deviationAt(tf, tf.zerosLike(ones))),
    clean: tf.zerosLike(noise),
  };
  return iterate(tf, samplingSteps, first, ({ noisy }, step) => {
    const predictFor = (each: Tensor): Tensor =>
      denoise(tf, denoiser, noisy, each, tf.mul(ones, step / samplingSteps));
    let clean = predictFor(classes);
    if (classes.shape[1]! > 1)
      clean = tf.add(clean, tf.mul(tf.sub(clean, predictFor(tf.zerosLike(classes))), guidance - 1));
    return { noisy: tf.add(clean, tf.mul(tf.sub(noisy, clean), kept)), clean };
  }).clean;
}

/**
 * The last layers of its residual blocks begin with zeros, so that each block begins as the
 * identity.
 */
function network(tf: Tf, shape: readonly number[], classes: number, width: number): LayersModel {
  const { layers } = tf;
  const [positions, channels] = shape as [number, number];
  const { add, dense, swish, reshape } = layersOf(tf);
  const noisy = tf.input({ name: 'noisy', shape: [...shape] });
  const conditioning = tf.input({ name: 'given', shape: [2 * frequencies + classes] });
  let condition = chain(conditioning, dense('condition', width), swish('condition-swish'));

  /**
   * Multiplies each channel by a factor that depends on the condition (Perez et al. 2018, "FiLM").
   */
  const gate = (name: string, input: Features): Features => {
    const scale = layers.dense({
      name: `${name}-gate`,
      units: width,
      kernelInitializer: 'zeros',
      biasInitializer: 'ones',
    });
    return layers
      .multiply({ name: `${name}-gated` })
      .apply([input, chain(condition, scale, reshape(`${name}-factors`, 1, width))]) as Features;
  };
  const local = (name: string, input: Features): Features => {
    const convolved = chain(
      input,
      layers.conv1d({ name: `${name}-conv`, filters: width, kernelSize: 3, padding: 'same' }),
    );
    return add(
      `${name}-sum`,
      input,
      chain(gate(name, convolved), swish(`${name}-swish`), dense(`${name}-change`, width, 'zeros')),
    );
  };
  /** Sums up the whole sound, for each position and for the condition of the blocks that follow. */
  const whole = (name: string, input: Features): Features => {
    const narrow = width >> 2;
    const summary = chain(
      input,
      dense(`${name}-narrow`, narrow),
      reshape(`${name}-flat`, positions * narrow),
      dense(`${name}-summary`, width),
    );
    const hidden = chain(
      add(`${name}-joined`, summary, chain(condition, dense(`${name}-condition`, width))),
      swish(`${name}-swish`),
    );
    condition = add(`${name}-informed`, condition, hidden);
    const spread = chain(
      hidden,
      dense(`${name}-spread`, positions * narrow),
      reshape(`${name}-positions`, positions, narrow),
    );
    return add(`${name}-sum`, input, chain(spread, dense(`${name}-change`, width, 'zeros')));
  };

  let features = gate('embed', chain(noisy, dense('embed', width)));
  for (const [index, block] of [whole, local, local, whole, local, local].entries())
    features = block(`block${index + 1}`, features);
  const clean = chain(gate('last', features), dense('clean', channels, 'zeros'));
  return tf.model({ name: 'denoiser', inputs: [noisy, conditioning], outputs: clean });
}
