/**
 * A transformer with the architecture of GPT-2 (Radford et al. 2019), whose weights fit it: the
 * recipes `gpt`, `distilgpt2` and `gpt2`.
 */
import {
  type Apply,
  defineRecipe,
  type LayersModel,
  type OptimizerSpec,
  type Recipe,
  type Scalar,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { embedded, tiedLogits, transformerBlocks } from '../../layers/transformer-blocks.ts';

export interface GptSettings {
  readonly name: string;
  readonly layers: number;
  readonly heads: number;
  /** Length of the embeddings, a multiple of `heads`. */
  readonly width: number;
  readonly context: number;
  /** Size of the vocabulary: 256 for bytes. */
  readonly vocabulary: number;
  readonly batchSize: number;
  readonly epochs: number;
  readonly onGpu?: Recipe['onGpu'];
  readonly optimizer: OptimizerSpec;
}

export function gpt(settings: GptSettings): Recipe {
  const { name, context, vocabulary, batchSize, epochs, onGpu, optimizer } = settings;
  return defineRecipe({
    name,
    batchSize,
    epochs,
    ...(onGpu && { onGpu }),
    // One token more than the context, since the network predicts the next token at each position.
    data: { tokens: { shape: [context + 1], dtype: 'int32', classes: vocabulary } },
    inputs: {},
    networks: { transformer: (tf) => transformer(tf, settings) },
    phases: [
      {
        name: 'predict',
        updates: 'transformer',
        inputs: ['tokens'],
        loss: ({ tf, networks, tokens }) => ({
          loss: lossAndAccuracy(tf, networks.transformer, tokens).loss,
        }),
      },
    ],
    evaluations: [
      {
        name: 'test',
        inputs: ['tokens'],
        metrics: ({ tf, networks, tokens }) => lossAndAccuracy(tf, networks.transformer, tokens),
      },
    ],
    optimizers: { transformer: optimizer },
    generate: {
      continues: 'tokens',
      context,
      logits: ({ tf, networks, tokens }) => logitsOf(tf, networks.transformer, tokens),
    },
  });
}

/**
 * The network of GPT-2: from tokens and their positions, both [n, length], to features [n, length,
 * width].
 */
function transformer(tf: Tf, settings: GptSettings): LayersModel {
  const { width, context, vocabulary } = settings;
  const tokens = tf.input({ name: 'token', shape: [null], dtype: 'int32' });
  const positions = tf.input({ name: 'position', shape: [null], dtype: 'int32' });
  const embeddings = [
    embedded(tf, tokens, 'tokens', vocabulary, width),
    embedded(tf, positions, 'positions', context, width),
  ];
  return tf.model({
    name: 'transformer',
    inputs: [tokens, positions],
    outputs: transformerBlocks(tf, embeddings, settings),
  });
}

function logitsOf(tf: Tf, network: Apply, tokens: Tensor): Tensor {
  const length = tokens.shape[1]!;
  const positions = tf.reshape(tf.range(0, length, 1, 'int32'), [1, length]);
  return tiedLogits(tf, network, tokens, network(tokens, positions));
}

function lossAndAccuracy(
  tf: Tf,
  network: Apply,
  tokens: Tensor,
): { loss: Scalar; accuracy: Scalar } {
  const [count, length] = tokens.shape as [number, number];
  const next = tf.slice(tokens, [0, 1], [count, length - 1]);
  const logits = logitsOf(tf, network, tf.slice(tokens, [0, 0], [count, length - 1]));
  const logLikelihoods = tf.mul(
    tf.oneHot(next as ReturnType<Tf['tensor2d']>, logits.shape[2]!),
    tf.logSoftmax(logits),
  );
  return {
    loss: tf.neg(tf.mean(tf.sum(logLikelihoods, -1))),
    accuracy: tf.mean(tf.cast(tf.equal(tf.argMax(logits, -1), next), 'float32')),
  };
}
