/**
 * Draws images like those of the data, from 16 x 16 pixels on, grey or in colour: by class, by
 * caption, or without either. It is a diffusion model like `diffusion`, which explains the mixtures
 * of noise and image. Four things differ:
 *
 * - The network predicts a combination of image and noise that is scaled to the details of images,
 *   and learns several times as fast as with velocities (Karras et al. 2022, arXiv:2206.00364).
 * - A gate for each pixel removes the mixture's finest details from that prediction. Without it,
 *   noise stays in flat areas as grain.
 * - A tenth of the images have no class or caption, so the network learns to predict with and
 *   without one. Drawing exaggerates the difference between the two predictions (Ho & Salimans
 *   2022, arXiv:2207.12598).
 * - Drawing clips the predicted image to the range of pixels at every step.
 */
import {
  type Apply,
  type CaptionSpec,
  defineRecipe,
  type EditSource,
  iterate,
  type LayersModel,
  type Scalar,
  type Recipe,
  type RecipeArguments,
  type Tensor,
  type Tensor4D,
  type Tf,
} from '@lockstep/shared';
import { causalAttention } from '../../layers/causal-attention.ts';
import { chain, type Features, type Layer } from '../../layers/chain.ts';
import { oneHot } from '../../layers/one-hot.ts';
import { frequencies, layersOf, mixer, wavesOf } from './u-net.ts';

/**
 * The values of black and white pixels. They give pixels a standard deviation of about 1, like that
 * of the noise.
 */
const range = [-2, 2] as const;
/**
 * Standard deviation that a pixel is assumed to have, given those around it. What the network
 * predicts is scaled by it.
 */
const detail = 0.25;
/** Share of the training images whose class or caption is hidden from the network. */
const hiddenShare = 0.1;
/**
 * About how many images a run reads in all epochs together. In colour and 32 x 32, that takes two
 * cores about an hour.
 */
const imagesRead = 800_000;
/** The most epochs of a run. With more, the network learns the training images by heart. */
const mostEpochs = 800;
/** If there are fewer training images than this, they are also shifted and scaled at random. */
const manyImages = 5000;
/**
 * Weight of the gradient in inpainting. Without it the filled part ignores the colours around it,
 * and with much more it has blots.
 */
const inpaintingGuidance = 0.25;

const defaults = {
  /**
   * Half of the number of channels at the coarsest resolution. Twice the width learns more from an
   * image, in three times the time.
   */
  width: 48,
  /**
   * Effect of the class or caption on drawn images: 1 makes them as varied as the data, more makes
   * them clearer and more alike.
   */
  guidance: 2,
  /**
   * Number of steps from noise to an image. Each calls the network twice, or once without classes.
   */
  drawingSteps: 12,
  /**
   * Whether half of the training images are mirrored, as suits most photographs. Not for letters, and
   * whatever else has a left and a right.
   */
  flip: false,
  /**
   * Share of the noise that sampling keeps over all its steps. 1 makes images as varied as the
   * model can, less makes them cleaner.
   */
  temperature: 0.7,
  /** Whether the network has the gate against grain. */
  gate: true,
};

/** Predicts from mixtures of image and noise, their angles [n, 1], and classes or captions. */
type Predict = (mixture: Tensor, angle: Tensor, condition: Tensor) => Tensor;

export const pictures = defineRecipe(recipeFor, defaults, { optionalClasses: true });

function recipeFor({ data, samples, settings }: RecipeArguments<typeof defaults>): Recipe {
  const { label } = data;
  const { temperature, drawingSteps, gate } = settings;
  if (!(Number.isInteger(drawingSteps) && drawingSteps > 0))
    throw new Error(`drawingSteps must be a whole number of at least 1, not ${drawingSteps}`);
  if (!(temperature > 0 && temperature <= 1))
    throw new Error(`temperature must be above 0 and at most 1, not ${temperature}`);
  const predictor = (tf: Tf, { change }: { readonly change: Apply }): Predict =>
    predictWith(tf, change, gate);
  // A column of a table may have the same name, but no examples.
  const caption = data.caption?.examples === undefined ? undefined : data.caption;
  const field = caption === undefined ? 'label' : 'caption';
  const conditionFrom = (tf: Tf, values: Tensor): Tensor =>
    caption === undefined ? oneHot(tf, values, label.classes) : values;
  const augment = {
    flip: settings.flip,
    ...(samples < manyImages ? { shift: 0.05, zoom: 0.05 } : {}),
  };
  const epochs = Math.min(mostEpochs, Math.ceil(imagesRead / samples));
  // Small images keep four GPUs busy only in a large batch, which large ones have no memory for.
  const gpuFactor = data.image.shape[0]! * data.image.shape[1]! <= 64 * 64 ? 16 : 4;
  return defineRecipe({
    name: 'pictures',
    batchSize: 64,
    epochs,
    onGpu: { batchSize: gpuFactor * 64, epochs: gpuFactor * epochs },
    data: { image: { ...data.image, range, augment }, [field]: caption ?? label },
    inputs: {
      noise: { shape: data.image.shape, distribution: 'normal' },
      /** The angle at which image and noise are mixed, as a share of pi / 2. */
      place: { shape: [1], distribution: 'uniform' },
      /**
       * A random number for each image, which decides whether its class or caption is hidden from
       * the network.
       */
      dice: { shape: [1], distribution: 'uniform' },
    },
    networks: {
      change: (tf) => network(tf, data.image.shape, settings.width, caption ?? label.classes, gate),
    },
    phases: [
      {
        name: 'matching',
        updates: 'change',
        inputs: ['image', field, 'noise', 'place', 'dice'],
        loss({ tf, networks, image, noise, place, dice, ...others }) {
          const condition = conditionFrom(tf, others[field]!);
          const shown = tf.mul(condition, tf.cast(tf.greater(dice!, hiddenShare), condition.dtype));
          return { loss: squaredError(tf, predictor(tf, networks), image!, shown, noise!, place!) };
        },
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['image', field, 'noise', 'place'],
        metrics: ({ tf, networks, image, noise, place, ...others }) => ({
          squaredError: squaredError(
            tf,
            predictor(tf, networks),
            image!,
            conditionFrom(tf, others[field]!),
            noise!,
            place!,
          ),
        }),
      },
    ],
    optimizers: {
      change: {
        kind: 'adam',
        learningRate: 3e-3,
        clipNorm: 1,
        schedule: { kind: 'cosine', warmupSteps: 100, to: 0.01 },
        average: { decay: 0.99 },
      },
    },
    conditionedOn: field,
    generate: ({ tf, networks, noise, ...others }) =>
      draw(tf, predictor(tf, networks), noise, conditionFrom(tf, others[field]), settings),
    edit: ({ tf, networks, noise, ...others }, source) =>
      draw(tf, predictor(tf, networks), noise, conditionFrom(tf, others[field]), settings, source),
  });
}

/**
 * In a flat area, the network has to return the noise that it was given, amplified the more the
 * less there is of it. Its layers work at half the resolution and normalize what they get, so they
 * do that badly. The gate does it for them: where it is 1, the mixture's differences from the mean
 * of 3 x 3 pixels vanish from the predicted image.
 */
function predictWith(tf: Tf, network: Apply, hasGate: boolean): Predict {
  return (mixture, angle, condition) => {
    const outputs = network(mixture, ...networkInputs(tf, angle, condition));
    if (!hasGate) return outputs;
    const [prediction, gate] = outputs;
    const { cosine, sine, length } = sharesAt(tf, angle);
    // Bounded where there is almost no noise.
    const gain = tf.div(tf.mul(sine, detail ** 2), tf.mul(length, tf.maximum(cosine, 0.03)));
    const fine = tf.sub(mixture, tf.avgPool(mixture as Tensor4D, 3, 1, 'same'));
    return tf.sub(prediction, tf.mul(gate, tf.mul(fine, gain)));
  };
}

/**
 * The shares of noise and image in mixtures at some angles, and the deviation of their details:
 * each [n, 1, 1, 1].
 */
function sharesAt(tf: Tf, angle: Tensor): Record<'cosine' | 'sine' | 'length', Tensor> {
  const column = (values: Tensor): Tensor => tf.reshape(values, [-1, 1, 1, 1]);
  const cosine = column(tf.cos(angle));
  const sine = column(tf.sin(angle));
  return {
    cosine,
    sine,
    length: tf.sqrt(tf.add(tf.square(cosine), tf.square(tf.mul(sine, detail)))),
  };
}

function squaredError(
  tf: Tf,
  predict: Predict,
  images: Tensor,
  condition: Tensor,
  noise: Tensor,
  place: Tensor,
): Scalar {
  const angle = tf.mul(place, Math.PI / 2);
  const { cosine, sine, length } = sharesAt(tf, angle);
  const mixture = tf.add(tf.mul(cosine, noise), tf.mul(sine, images));
  const target = tf.div(
    tf.sub(tf.mul(cosine, images), tf.mul(tf.mul(sine, detail ** 2), noise)),
    length,
  );
  return tf.mean(tf.square(tf.div(tf.sub(predict(mixture, angle, condition), target), length)));
}

/**
 * Samples images from noise. With a `source`, it begins at a mixture of that image and noise (Meng
 * et al. 2022, "SDEdit").
 */
function draw(
  tf: Tf,
  predict: Predict,
  noise: Tensor,
  condition: Tensor,
  settings: typeof defaults,
  source?: EditSource,
): Tensor {
  const { guidance, drawingSteps, temperature } = settings;
  const strength = source?.strength ?? 1;
  // Steps would be too short to compute.
  if (source !== undefined && strength < 1e-3) return tf.add(tf.zerosLike(noise), source.image);
  const ones = tf.ones([noise.shape[0], 1]);
  const predictedImage = (mixture: Tensor, angle: number): Tensor => {
    const predictFor = (each: Tensor): Tensor => predict(mixture, tf.mul(ones, angle), each);
    const conditional = predictFor(condition);
    const hasOneClass = condition.dtype === 'float32' && condition.shape[1] === 1;
    const unconditional = hasOneClass ? conditional : predictFor(tf.zerosLike(condition));
    const prediction = tf.add(unconditional, tf.mul(tf.sub(conditional, unconditional), guidance));
    const cosine = Math.cos(angle);
    const sine = Math.sin(angle);
    const length = Math.hypot(cosine, sine * detail);
    const image = tf.add(
      tf.mul(mixture, (sine * detail ** 2) / length ** 2),
      tf.mul(prediction, cosine / length),
    );
    return tf.clipByValue(image, ...range);
  };
  /**
   * Angle between noise (0) and image (pi / 2) at which a drawing step begins. The first steps are
   * short: they decide the shapes.
   */
  const angleAt = (step: number): number =>
    (Math.PI / 2) * (1 - strength + (strength * step) / drawingSteps) ** 1.5;
  /**
   * Logarithm of the signal-to-noise ratio when a drawing step begins, as in DPM-Solver++ (Lu et
   * al. 2022, arXiv:2211.01095).
   */
  const logRatioAt = (step: number): number => Math.log(Math.tan(angleAt(step)));
  // A network's errors add to the noise, so each step leaves a little less of it (Ning et al. 2024,
  // arXiv:2308.15321).
  const kept = temperature ** (strength / drawingSteps);
  const first =
    source === undefined
      ? noise
      : tf.add(tf.mul(noise, Math.cos(angleAt(0))), tf.mul(source.image, Math.sin(angleAt(0))));
  return iterate(
    tf,
    drawingSteps,
    { mixture: first, previous: tf.zerosLike(first) },
    ({ mixture, previous }, step) => {
      const angle = angleAt(step);
      const next = angleAt(step + 1);
      const predictAt = (at: Tensor): Tensor => predictedImage(at, angle);
      const image =
        source?.mask === undefined
          ? predictAt(mixture)
          : inpainted(tf, predictAt, mixture, angle, source.image, source.mask);
      // Extrapolates the prediction to the middle of the step. The ratio is infinite at both ends
      // of the way.
      const share =
        (logRatioAt(step + 1) - logRatioAt(step)) / (logRatioAt(step) - logRatioAt(step - 1)) / 2;
      const isBetween = step > 1 && step + 1 < drawingSteps;
      const middle = tf.add(image, tf.mul(tf.sub(image, previous), isBetween ? share : 0));
      const rest = tf.div(tf.sub(mixture, tf.mul(middle, Math.sin(angle))), Math.cos(angle));
      return {
        mixture: tf.add(tf.mul(rest, kept * Math.cos(next)), tf.mul(middle, Math.sin(next))),
        previous: image,
      };
    },
  ).mixture;
}

/**
 * The predicted image, with the source's pixels where the mask keeps them. The others move along
 * the gradient that makes the prediction of those pixels right, so that they continue them (Ho et
 * al. 2022, arXiv:2204.03458, "reconstruction guidance").
 */
function inpainted(
  tf: Tf,
  predict: (mixture: Tensor) => Tensor,
  mixture: Tensor,
  angle: number,
  source: Tensor,
  mask: Tensor,
): Tensor {
  return tf.tidy(() => {
    const kept = tf.sub(1, mask);
    let image!: Tensor;
    const gradient = tf.grad((at) =>
      tf.sum(tf.square(tf.mul(kept, tf.sub((image = tf.keep(predict(at))), source)))),
    )(mixture);
    // The first mixtures hold almost nothing of the image.
    const guided = tf.sub(
      image,
      tf.mul(gradient, inpaintingGuidance / Math.max(0.2, Math.sin(angle))),
    );
    image.dispose();
    return tf.add(tf.mul(tf.clipByValue(guided, ...range), mask), tf.mul(source, kept));
  });
}

/**
 * The network's inputs beside the mixture of image and noise: its angle, and the class or caption,
 * with zeros for a hidden one.
 */
function networkInputs(tf: Tf, angle: Tensor, condition: Tensor): Tensor[] {
  const waves = wavesOf(tf, angle);
  return condition.dtype === 'int32' ? [waves, condition] : [tf.concat([waves, condition], 1)];
}

/**
 * A U-Net (Ronneberger, Fischer & Brox 2015). It halves the resolution until the longer side has 8
 * positions at most, and doubles the channels each time, so that all resolutions take about the
 * same time. `condition`: the number of classes, or the field of captions.
 */
function network(
  tf: Tf,
  shape: readonly number[],
  width: number,
  condition: number | CaptionSpec,
  hasGate: boolean,
): LayersModel {
  const { layers } = tf;
  const [rows, columns, colours] = shape as [number, number, number];
  let halvings = 1;
  while (8 * 2 ** halvings < Math.max(rows, columns)) halvings += 1;
  const channelsAfter = (halving: number): number =>
    (2 * width) / 2 ** Math.min(2, halvings - halving);
  const mixture = tf.input({ name: 'point', shape: [...shape] });
  const angle = tf.input({
    name: 'told',
    shape: [2 * frequencies + (typeof condition === 'number' ? condition : 0)],
  });
  const caption =
    typeof condition === 'number' ? undefined : captionEncoder(tf, condition, 2 * width);

  const { add, attend, block } = blocksFor(tf, angle, width, caption);
  const halve = (halving: number, kernelSize: number): Layer =>
    layers.conv2d({
      name: `down${halving}`,
      filters: channelsAfter(halving),
      kernelSize,
      strides: 2,
      padding: 'same',
    });

  // Adds zeros if the sides cannot be halved as often. They are cut off at the end.
  const margin = [rows, columns].map((side) => [
    0,
    Math.ceil(side / 2 ** halvings) * 2 ** halvings - side,
  ]);
  const padding = margin as [[number, number], [number, number]];
  let features = chain(mixture, layers.zeroPadding2d({ name: 'frame', padding }), halve(1, 4));
  const skipped: Features[] = [];
  for (let halving = 1; halving < halvings; halving += 1) {
    skipped.push(block(`fine${halving}-down`, features));
    features = chain(skipped.at(-1)!, halve(halving + 1, 2));
  }
  for (const index of [1, 2, 3])
    features = attend(
      `attend${index}`,
      mixer(tf, `mix${index}`, block(`coarse${index}`, features)),
    );
  for (let halving = halvings - 1; halving > 0; halving -= 1) {
    const up = {
      name: `up${halving + 1}`,
      filters: channelsAfter(halving),
      kernelSize: 2,
      strides: 2,
      padding: 'same',
    } as const;
    features = block(
      `fine${halving}-up`,
      add(`skip${halving}`, skipped[halving - 1]!, chain(features, layers.conv2dTranspose(up))),
    );
  }
  const outputs = outputLayers(tf, features, colours, padding, hasGate);
  return tf.model({
    name: 'change',
    inputs: [mixture, angle, ...(caption === undefined ? [] : [caption.input])],
    outputs,
  });
}

/** Turns the last features into an image of the full size, and with `hasGate` into a second one. */
function outputLayers(
  tf: Tf,
  features: Features,
  colours: number,
  padding: [[number, number], [number, number]],
  hasGate: boolean,
): Features | Features[] {
  const { layers } = tf;
  const last = chain(
    features,
    layers.layerNormalization({ name: 'last-norm' }),
    layers.activation({ name: 'last-swish', activation: 'swish' }),
  );
  const output = (name: string, cut: string): Features =>
    chain(
      last,
      layers.conv2dTranspose({
        name,
        filters: colours,
        kernelSize: 4,
        strides: 2,
        padding: 'same',
        kernelInitializer: 'zeros',
      }),
      layers.cropping2D({ name: cut, cropping: padding }),
    );
  return hasGate ? [output('up1', 'cut'), output('gate', 'gate-cut')] : output('up1', 'cut');
}

/**
 * Reads captions by a small transformer. It needs no positions, since each word attends to itself
 * and to those before it.
 */
function captionEncoder(tf: Tf, { shape, classes }: CaptionSpec, width: number) {
  const { layers } = tf;
  const add = (...terms: Features[]): Features => layers.add().apply(terms) as Features;
  const input = tf.input({ name: 'caption', shape: [...shape], dtype: 'int32' });
  let words = chain(
    input,
    layers.embedding({ name: 'words', inputDim: classes, outputDim: width }),
  );
  for (const block of ['read1', 'read2']) {
    const attention = chain(
      words,
      layers.layerNormalization({ name: `${block}-norm1` }),
      layers.dense({ name: `${block}-attention`, units: 3 * width }),
      causalAttention(tf, { name: `${block}-heads`, heads: 4 }),
      layers.dense({ name: `${block}-projection`, units: width }),
    );
    words = add(words, attention);
    const feedForward = chain(
      words,
      layers.layerNormalization({ name: `${block}-norm2` }),
      layers.dense({ name: `${block}-expand`, units: 2 * width, activation: 'swish' }),
      layers.dense({ name: `${block}-contract`, units: width }),
    );
    words = add(words, feedForward);
  }
  words = chain(words, layers.layerNormalization({ name: 'read-norm' }));
  return { input, words, whole: chain(words, layers.globalAveragePooling1d({ name: 'whole' })) };
}

/**
 * The residual blocks of the network. Their last layers begin with zeros, so that each block begins
 * as the identity.
 */
function blocksFor(
  tf: Tf,
  angle: Features,
  width: number,
  caption?: ReturnType<typeof captionEncoder>,
) {
  const { layers } = tf;
  const { add, dense, norm, swish, reshape } = layersOf(tf);

  const all =
    caption === undefined
      ? angle
      : (layers.concatenate({ name: 'all' }).apply([angle, caption.whole]) as Features);
  const condition = chain(all, dense('heard', 4 * width), swish('heard-swish'));
  /**
   * A residual block of two convolutions, before which a vector that depends on angle, class and
   * caption is added.
   */
  const block = (name: string, input: Features): Features => {
    const filters = input.shape[3]!;
    const convolution = (step: string, kernelInitializer: 'heNormal' | 'zeros') =>
      layers.conv2d({
        name: `${name}-${step}`,
        filters,
        kernelSize: 3,
        padding: 'same',
        useBias: false,
        kernelInitializer,
      });
    const shift = chain(
      condition,
      dense(`${name}-heard`, filters),
      reshape(`${name}-shift`, 1, 1, filters),
    );
    const change = chain(
      add(`${name}-told`, chain(input, norm(`${name}-norm`)), shift),
      swish(`${name}-swish1`),
      convolution('conv1', 'heNormal'),
      swish(`${name}-swish2`),
      convolution('conv2', 'zeros'),
    );
    return add(`${name}-sum`, input, change);
  };
  /** Attention of each position in the image to the words of the caption. */
  const attend = (name: string, input: Features): Features => {
    if (caption === undefined) return input;
    const [, height, length, filters] = input.shape as [null, number, number, number];
    const dot = (step: string, axes: [number, number], ...factors: Features[]): Features =>
      layers.dot({ name: `${name}-${step}`, axes }).apply(factors) as Features;
    const queries = chain(
      input,
      norm(`${name}-norm`),
      reshape(`${name}-points`, height * length, filters),
      dense(`${name}-query`, width, 'zeros'),
    );
    const scores = dot(
      'scores',
      [2, 2],
      queries,
      chain(caption.words, dense(`${name}-key`, width)),
    );
    const attention = chain(scores, layers.softmax({ name: `${name}-shares`, axis: -1 }));
    const found = dot(
      'found',
      [2, 1],
      attention,
      chain(caption.words, dense(`${name}-value`, filters, 'zeros')),
    );
    return add(
      `${name}-sum`,
      input,
      chain(found, reshape(`${name}-grid`, height, length, filters)),
    );
  };
  return { add, attend, block };
}
