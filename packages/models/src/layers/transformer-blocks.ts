/** The layers of GPT-2 (Radford et al. 2019), with its initial weights. */
import type { Apply, Tensor, Tf } from '@lockstep/shared';
import { causalAttention } from './causal-attention.ts';
import { chain, type Features } from './chain.ts';

interface BlockSettings {
  readonly layers: number;
  readonly heads: number;
  readonly width: number;
  /** The share of the embeddings, and of what each block adds to them, that training drops. */
  readonly dropout?: number;
}

const normal = (tf: Tf, stddev = 0.02) => tf.initializers.randomNormal({ mean: 0, stddev });

/** Looks up a learned vector for each of some indices below `count`. */
export function embedded(
  tf: Tf,
  indices: Features,
  name: string,
  count: number,
  width: number,
): Features {
  return chain(
    indices,
    tf.layers.embedding({
      name,
      inputDim: count,
      outputDim: width,
      embeddingsInitializer: normal(tf),
    }),
  );
}

/**
 * From embeddings, which are added up, to the normalized features of the last block. All are [n,
 * length, width].
 */
export function transformerBlocks(
  tf: Tf,
  embeddings: Features[],
  { layers, heads, width, dropout = 0 }: BlockSettings,
): Features {
  const add = (...terms: Features[]): Features => tf.layers.add().apply(terms) as Features;
  const norm = (name: string) => tf.layers.layerNormalization({ name, epsilon: 1e-5 });
  const dense = (name: string, units: number, stddev?: number) =>
    tf.layers.dense({ name, units, kernelInitializer: normal(tf, stddev) });
  const dropped = (name: string) =>
    dropout === 0 ? [] : [tf.layers.dropout({ name, rate: dropout })];
  // Each block adds to the features twice. Smaller initial weights keep their size independent of
  // the number of blocks.
  const smaller = 0.02 / Math.sqrt(2 * layers);

  let features = chain(add(...embeddings), ...dropped('dropout'));
  for (let block = 1; block <= layers; block += 1) {
    const attention = chain(
      features,
      norm(`block${block}-norm1`),
      dense(`block${block}-attention`, 3 * width),
      causalAttention(tf, { name: `block${block}-heads`, heads }),
      dense(`block${block}-projection`, width, smaller),
      ...dropped(`block${block}-dropout1`),
    );
    features = add(features, attention);
    const feedForward = chain(
      features,
      norm(`block${block}-norm2`),
      dense(`block${block}-expand`, 4 * width),
      tf.layers.activation({ name: `block${block}-gelu`, activation: 'gelu_new' }),
      dense(`block${block}-contract`, width, smaller),
      ...dropped(`block${block}-dropout2`),
    );
    features = add(features, feedForward);
  }
  return chain(features, norm('norm'));
}

/**
 * Logits of the next token at each position, [n, length, vocabulary], from a network's features.
 * Its embedding `tokens` is the output layer too (Press & Wolf 2017).
 */
export function tiedLogits(tf: Tf, network: Apply, tokens: Tensor, features: Tensor): Tensor {
  const embeddings = network.weights['tokens/embeddings']!;
  const [vocabulary, width] = embeddings.shape as [number, number];
  const logits = tf.matMul(tf.reshape(features, [-1, width]), embeddings, false, true);
  return tf.reshape(logits, [...tokens.shape, vocabulary]);
}
