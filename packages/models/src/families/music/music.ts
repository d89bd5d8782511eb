/**
 * Composes music token by token, with a small transformer. Beside each token it is told what a
 * musician knows without thinking: which notes sound, where in the bar it is, and what the last few
 * tokens were. That spares attention from having to learn it.
 */
import {
  type Apply,
  defineRecipe,
  type LayersModel,
  type NumberSpec,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { Features } from '../../layers/chain.ts';
import { embedded, tiedLogits, transformerBlocks } from '../../layers/transformer-blocks.ts';
import {
  delayed,
  isOfKind,
  marks,
  type NoteTokens,
  situationOf,
  situationSizes,
} from './situation.ts';

/** About how many tokens a run reads in all epochs together. */
const tokensRead = 4e6;
/** The most epochs of a run. With more, the network learns the pieces by heart. */
const mostEpochs = 40;
const gpuFactor = 8;
/** How far back the tokens lie that have embeddings of their own. */
const earlierTokens = [1, 2, 3, 4, 5, 6];

const defaults = {
  layers: 3,
  /** Length of the embeddings, a multiple of 32. */
  width: 128,
  /** Worth its time for a wider network, or more epochs, than these defaults. */
  dropout: 0,
  /** The tokens that the model sees at once. */
  context: 256,
  /** The steps of a beat; `none` for times as they were played. */
  grid: 'auto',
  /** In how many keys each piece is trained; 1 for its own alone. */
  transpositions: 12,
};

export const music = defineRecipe<typeof defaults>(
  ({ data, samples, settings }) => {
    const field = (data['notes'] as NumberSpec | undefined) ?? plainNotes(settings.context);
    const format = field.medium as NoteTokens;
    const { context } = format;
    if (!Number.isInteger(settings.width / 32))
      throw new Error(`width must be a multiple of 32, not ${settings.width}`);
    const sizes = { ...settings, heads: settings.width / 32, vocabulary: field.classes! };
    const epochsFor = (tokens: number): number =>
      Math.min(mostEpochs, Math.ceil(tokens / context / samples));
    return defineRecipe({
      name: 'music',
      batchSize: 8,
      epochs: epochsFor(tokensRead),
      onGpu: { batchSize: 32, epochs: epochsFor(gpuFactor * tokensRead) },
      data: { notes: field },
      inputs: {},
      networks: { composer: (tf) => composer(tf, format, sizes) },
      phases: [
        {
          name: 'predict',
          updates: 'composer',
          inputs: ['notes'],
          loss: ({ tf, networks, notes }) => ({
            loss: lossOf(tf, networks.composer, format, notes),
            weight: tf.sum(counts(tf, notes)),
          }),
        },
      ],
      evaluations: [
        {
          name: 'test',
          inputs: ['notes'],
          metrics: ({ tf, networks, notes }) => ({
            loss: lossOf(tf, networks.composer, format, notes),
            notes: noteShare(tf, format, notes),
          }),
          weight: ({ tf, notes }) => tf.sum(counts(tf, notes)),
          // Unlike the loss of a token, that of a note can be compared between formats: it has all
          // the tokens that the note needs.
          summarize: ({ loss, notes }) => ({
            loss: loss!,
            natsPerNote: loss! / Math.max(notes!, 1e-9),
          }),
        },
      ],
      optimizers: {
        composer: {
          kind: 'adamw',
          learningRate: 4e-3,
          beta2: 0.99,
          weightDecay: 0.1,
          clipNorm: 1,
          schedule: { kind: 'linear', warmupSteps: 50, to: 0.01 },
        },
      },
      generate: {
        continues: 'notes',
        context,
        stride: Math.ceil(context / 4),
        logits: ({ tf, networks, notes }) => logitsOf(tf, networks.composer, format, notes),
      },
    });
  },
  defaults,
  { medium: 'music' },
);

/**
 * The field that the recipe asks for if the data has none: pitches, with waits and lengths of one
 * to four sixteenths.
 */
function plainNotes(context: number): NumberSpec {
  const range = (first: number, count: number, least = 1) => ({
    first,
    values: Array.from({ length: count }, (_, index) => least + index),
  });
  const none = range(0, 0);
  const tokens = {
    wait: range(3, 4),
    pitch: range(7, 128, 0),
    length: range(135, 4),
    drum: none,
    velocity: none,
    instrument: none,
  };
  const medium: NoteTokens = { kind: 'music', context, stepsPerBeat: 4, tokens };
  return { shape: [context + 1], dtype: 'int32', classes: 139, medium };
}

type Sizes = Readonly<Record<'layers' | 'heads' | 'width' | 'dropout' | 'vocabulary', number>>;

/**
 * From each token, the earlier ones, its position and its situation to features [n, length, width].
 */
function composer(tf: Tf, format: NoteTokens, sizes: Sizes): LayersModel {
  const { width, vocabulary } = sizes;
  const tables = ['tokens', ...earlierTokens.map((back) => `earlier${back}`), 'positions'];
  const indices = tables.map((name) =>
    tf.input({ name: `${name}-index`, shape: [null], dtype: 'int32' }),
  );
  const situation = tf.input({
    name: 'situation-input',
    shape: [null, Object.values(situationSizes(format)).reduce((sum, size) => sum + size)],
  });
  const kernelInitializer = tf.initializers.randomNormal({ mean: 0, stddev: 0.02 });
  const embeddings = [
    ...tables.map((name, index) =>
      embedded(
        tf,
        indices[index]!,
        name,
        name === 'positions' ? format.context : vocabulary,
        width,
      ),
    ),
    tf.layers
      .dense({ name: 'situation', units: width, kernelInitializer })
      .apply(situation) as Features,
  ];
  return tf.model({
    name: 'composer',
    inputs: [...indices, situation],
    outputs: transformerBlocks(tf, embeddings, sizes),
  });
}

function logitsOf(tf: Tf, network: Apply, format: NoteTokens, tokens: Tensor): Tensor {
  const earlier = earlierTokens.map((back) => delayed(tf, tokens, back));
  const positions = tf.reshape(tf.range(0, tokens.shape[1]!, 1, 'int32'), [1, -1]);
  const features: Tensor = network(tokens, ...earlier, positions, situationOf(tf, format, tokens));
  return tiedLogits(tf, network, tokens, features);
}

const seenOf = (tf: Tf, window: Tensor): Tensor =>
  tf.slice(window, [0, 0], [-1, window.shape[1]! - 1]);
const nextOf = (tf: Tf, window: Tensor): Tensor => tf.slice(window, [0, 1]);

/** 1 for each prediction that counts, and 0 for those behind the end of a piece. */
const counts = (tf: Tf, window: Tensor): Tensor =>
  tf.cast(tf.notEqual(tf.cast(seenOf(tf, window), 'float32'), marks.end), 'float32');

function meanOf(tf: Tf, values: Tensor, window: Tensor): Tensor {
  const counted = counts(tf, window);
  return tf.div(tf.sum(tf.mul(values, counted)), tf.maximum(tf.sum(counted), 1));
}

function lossOf(tf: Tf, network: Apply, format: NoteTokens, window: Tensor): Tensor {
  const logits = logitsOf(tf, network, format, seenOf(tf, window));
  const wanted = tf.oneHot(nextOf(tf, window), logits.shape[2]!);
  return meanOf(tf, tf.neg(tf.sum(tf.mul(wanted, tf.logSoftmax(logits)), -1)), window);
}

/** The share of the predicted tokens that play a note. */
function noteShare(tf: Tf, { tokens }: NoteTokens, window: Tensor): Tensor {
  const next = tf.cast(nextOf(tf, window), 'float32');
  return meanOf(
    tf,
    tf.add(isOfKind(tf, next, tokens.pitch), isOfKind(tf, next, tokens.drum)),
    window,
  );
}
