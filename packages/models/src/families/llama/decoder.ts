/** The whole model as functions of tensors: frozen weights with an adapter on top. */
import type { Scalar, Tensor, Tf } from '@lockstep/shared';
import { type Adapter, deltaName, tokenDeltaName } from './adapter.ts';
import { attentionConstants, blockConfigs, decoderBlock, normLayer } from './block.ts';
import type { LlamaConfig } from './config.ts';
import {
  applyWithGradient,
  type Differentiable,
  type FrozenWeights,
  type LayerContext,
  product,
  startPass,
  type Tensors,
} from './layers.ts';
import { blockPrefix, embeddingsName, finalNormName, llamaWeights, outputName } from './weights.ts';

/**
 * Rows of tokens, int32 [rows, length]. Without `positions` and `segments`, each row is one
 * sequence.
 */
export interface Sequences {
  readonly tokens: Tensor;
  /** The position of each token within its sequence. */
  readonly positions?: Tensor | undefined;
  /**
   * Numbers the sequences that are packed into a row. A token sees its own sequence, and segment 0:
   * a beginning that all of them share.
   */
  readonly segments?: Tensor | undefined;
  /**
   * For each token, one more segment that it sees: the prompt that the two answers of a pair share.
   */
  readonly prompts?: Tensor | undefined;
}

/** The targets of prediction, int32 [rows, predictions]. */
export interface Targets {
  /**
   * The indices in the row of the tokens that `targets` follow. Without it, every token has a
   * target.
   */
  readonly indices?: Tensor | undefined;
  readonly targets: Tensor;
  /** 1 for targets that count, 0 for padding. */
  readonly mask: Tensor;
}

export interface DecoderOptions {
  readonly config: LlamaConfig;
  readonly adapter: Adapter;
  readonly recompute: boolean;
}

interface Model extends LayerContext, DecoderOptions {
  /** The trained weights whose names begin with a prefix. */
  readonly trained: (prefix: string) => Tensors;
}

export interface Decoder {
  /** Features [rows, length, hiddenSize] after the last norm. */
  features(sequences: Sequences): Tensor;
  /** Logits [rows, length, vocabSize] of the token after each token. */
  logits(sequences: Sequences): Tensor;
  /**
   * The mean cross-entropy of the targets that count, and their number: each of them has the same
   * weight in a batch.
   */
  loss(batch: Sequences & Targets): { readonly loss: Scalar; readonly weight: Scalar };
  /** The loss, and the share of the targets that the model finds likeliest. Without gradients. */
  metrics(batch: Sequences & Targets): { readonly loss: Scalar; readonly accuracy: Scalar };
  /** The logarithm of the probability of each target, [rows, predictions], and 0 for padding. */
  logProbabilities(batch: Sequences & Targets): Tensor;
  /**
   * Continues sequences whose keys and values are in the cache, as `generate.decode.step` of a
   * recipe does.
   */
  step(
    tokens: Tensor,
    positions: Tensor,
    cache: readonly Tensor[],
  ): { readonly logits: Tensor; readonly cache: Tensor[] };
}

/**
 * Creates the decoder of a Llama model from its frozen and its trained weights. `weights`: the
 * trained weights, by the names that `adapterWeights` lists.
 */
export function createDecoder(
  tf: Tf,
  options: DecoderOptions,
  frozen: FrozenWeights,
  weights: Tensors,
): Decoder {
  const { config, adapter } = options;
  const names = new Set(llamaWeights(config).map(({ name }) => name));
  const all = adapter.lora
    ? Object.entries(weights)
    : [...names].map(
        (name) => [name, tf.add(frozen.weight(name), weights[deltaName(name)]!)] as const,
      );
  const trained = (prefix: string): Tensors =>
    Object.fromEntries(all.filter(([name]) => name.startsWith(prefix)));
  const loraScale = adapter.lora ? adapter.alpha / adapter.rank : 0;
  const model: Model = {
    ...options,
    tf,
    frozen,
    names,
    trained,
    loraScale,
    normEpsilon: config.normEpsilon,
    normOffset: config.normOffset,
  };
  return {
    features: (sequences) => features(model, sequences),
    logits: (sequences) =>
      tf.reshape(logitsOf(model, predicting(model, sequences, undefined)), [
        ...sequences.tokens.shape,
        -1,
      ]),
    loss(batch) {
      const x = predicting(model, batch, batch.indices);
      return {
        loss: crossEntropy(model, x, logNormalizer(model, x), batch),
        weight: tf.sum(tf.cast(batch.mask, 'float32')),
      };
    },
    metrics(batch) {
      const x = predicting(model, batch, batch.indices);
      const logits = logitsOf(model, x);
      const isRight = tf.cast(
        tf.equal(tf.argMax(logits, 1), tf.reshape(batch.targets, [-1])),
        'float32',
      );
      return {
        loss: crossEntropy(model, x, logSumExp(tf, logits, tf.softmax(logits)), batch),
        accuracy: meanOf(tf, isRight, batch.mask),
      };
    },
    logProbabilities(batch) {
      const x = predicting(model, batch, batch.indices);
      const all = tf.sub(targetLogits(model, x, batch.targets), logNormalizer(model, x));
      return tf.mul(tf.reshape(all, batch.mask.shape), tf.cast(batch.mask, 'float32'));
    },
    step: (tokens, positions, cache) => step(model, tokens, positions, cache),
  };
}

function features(
  model: Model,
  { tokens, positions: explicitPositions, segments, prompts }: Sequences,
): Tensor {
  const { tf, config, trained, recompute } = model;
  const [rows, length] = tokens.shape as [number, number];
  const indices = tf.tile(tf.expandDims(tf.range(0, length, 1, 'int32'), 0), [rows, 1]);
  const positions = explicitPositions ?? indices;
  const ofKeys = (numbers: Tensor): Tensor => tf.expandDims(tf.cast(numbers, 'float32'), 1);
  let isVisible = tf.lessEqual(ofKeys(indices), column(tf, indices));
  if (segments !== undefined) {
    const isIn = (seen: Tensor | number): Tensor => tf.equal(ofKeys(segments), seen);
    const isOwn = tf.logicalOr(isIn(column(tf, segments)), isIn(0));
    isVisible = tf.logicalAnd(
      isVisible,
      prompts === undefined ? isOwn : tf.logicalOr(isOwn, isIn(column(tf, prompts))),
    );
  }
  const blocks = blocksAt(model, positions, isVisible, ofKeys(positions));
  let x = embedded(model, tokens);
  for (const [block, [own, constants]] of blocks.entries())
    x = applyWithGradient(model, decoderBlock(tf, own, block, rows), x, {
      trained: trained(blockPrefix(block)),
      constants,
      recompute,
    });
  return tf.reshape(finalNorm(model, x), [rows, length, config.hiddenSize]);
}

function step(
  model: Model,
  tokens: Tensor,
  positions: Tensor,
  cache: readonly Tensor[],
): ReturnType<Decoder['step']> {
  const { tf, config, trained } = model;
  const { hiddenSize, keyValueHeads } = config;
  const [rows, length] = tokens.shape as [number, number];
  const capacity = cache[0]!.shape[2]!;
  const own = column(tf, positions);
  const slots = tf.range(0, capacity);
  const blocks = blocksAt(
    model,
    tf.maximum(positions, tf.scalar(0, 'int32')),
    tf.lessEqual(slots, own),
    slots,
  );
  const oneHot = tf.reshape(
    tf.tile(tf.cast(tf.equal(slots, own), 'float32'), [1, keyValueHeads, 1]),
    [-1, length, capacity],
  );
  const updated: Tensor[] = [];
  // Empty slots are zeros, so adding writes: the shapes of all steps are the same.
  const useCache = (added: Tensor): Tensor => {
    const before = cache[updated.length]!;
    updated.push(tf.add(before, tf.reshape(tf.matMul(oneHot, added, true), before.shape)));
    return tf.reshape(updated.at(-1)!, [rows * keyValueHeads, capacity, -1]);
  };
  let x = embedded(model, tokens);
  for (const [block, [ofBlock, constants]] of blocks.entries()) {
    const pass = startPass(model, { ...constants, ...trained(blockPrefix(block)) });
    const input = x;
    x = tf.tidy(() => [
      decoderBlock(tf, ofBlock, block, rows, useCache).forward(pass, input),
      ...updated.slice(-2),
    ])[0]!;
  }
  const last = tf.slice(tf.reshape(x, [rows, length, hiddenSize]), [0, length - 1], [rows, 1]);
  return {
    logits: logitsOf(model, finalNorm(model, tf.reshape(last, [rows, hiddenSize]))),
    cache: updated,
  };
}

/**
 * Whole numbers [rows, length] as float32 [rows, length, 1], to be compared with those of all keys.
 */
function column(tf: Tf, numbers: Tensor): Tensor {
  return tf.expandDims(tf.cast(numbers, 'float32'), 2);
}

/**
 * Each block's configuration and `attentionConstants`. `isVisible` knows no windows yet, and `keys`
 * are the positions of its keys.
 */
function blocksAt(
  { tf, config }: Model,
  positions: Tensor,
  isVisible: Tensor,
  keys: Tensor,
): (readonly [LlamaConfig, Tensors])[] {
  const configs = blockConfigs(config);
  const within = (window: number | undefined): Tensor =>
    window === undefined
      ? isVisible
      : tf.logicalAnd(isVisible, tf.less(tf.sub(column(tf, positions), keys), window));
  const constants = new Map(
    [...new Set(configs)].map((own) => [
      own,
      attentionConstants(tf, own, positions, within(own.slidingWindow)),
    ]),
  );
  return configs.map((own) => [own, constants.get(own)!]);
}

function embedded(model: Model, tokens: Tensor): Tensor {
  const rows = rowsOf(model, embeddingsName, tokens);
  return model.config.scalesEmbeddings
    ? model.tf.mul(rows, Math.sqrt(model.config.hiddenSize))
    : rows;
}

/** The rows of a matrix for all of these tokens, [tokens, hiddenSize]. */
function rowsOf(model: Model, name: string, tokens: Tensor): Tensor {
  const { tf, frozen, trained } = model;
  const matrix = trained(name)[name];
  const ids = tf.reshape(tokens, [-1]);
  const deltas = tokenDeltas(model, name);
  const rows = matrix === undefined ? frozen.embedding(ids, name) : tf.gather(matrix, ids);
  return deltas === undefined ? rows : tf.add(rows, tf.matMul(trainedAmong(model, ids), deltas));
}

/** Returns the trained differences of single tokens' rows of a matrix, if there are any. */
function tokenDeltas({ trained }: Model, name: string): Tensor | undefined {
  return trained(tokenDeltaName(name))[tokenDeltaName(name)];
}

/**
 * One-hot rows [ids, trained tokens], which are zeros for the ids of other tokens. Default: all ids
 * of the vocabulary.
 */
function trainedAmong(
  { tf, adapter, config }: Model,
  ids: Tensor = tf.range(0, config.vocabSize),
): Tensor {
  const tokens = tf.tensor1d(adapter.lora ? [...adapter.tokens!] : []);
  return tf.cast(tf.equal(tf.expandDims(tf.cast(ids, 'float32'), 1), tokens), 'float32');
}

function finalNorm(model: Model, x: Tensor): Tensor {
  return applyWithGradient(model, normLayer(finalNormName), x, {
    trained: model.trained(finalNormName),
  });
}

/**
 * The features of the tokens that have targets, [rows * predictions, hiddenSize]: logits are
 * computed for these alone.
 */
function predicting(model: Model, sequences: Sequences, indices: Tensor | undefined): Tensor {
  const { tf, config } = model;
  const all = features(model, sequences);
  if (indices === undefined) return tf.reshape(all, [-1, config.hiddenSize]);
  // A product with one-hot rows: the gradient of tf.gather does not repeat its bits on a GPU.
  const oneHot = tf.cast(tf.equal(column(tf, indices), tf.range(0, all.shape[1]!)), 'float32');
  return tf.reshape(tf.matMul(oneHot, all), [-1, config.hiddenSize]);
}

/** The trained weights that give the logits. */
function outputWeights({ config, trained }: Model): Tensors {
  return { ...trained(outputName(config)), ...trained(tokenDeltaName(outputName(config))) };
}

function logitsOf(model: Model, x: Tensor, pass = startPass(model, outputWeights(model))): Tensor {
  const { tf } = model;
  const output = outputName(model.config);
  const logits = product(pass, x, output);
  const deltas = pass.saved[tokenDeltaName(output)];
  return deltas === undefined
    ? logits
    : tf.add(
        logits,
        tf.matMul(tf.matMul(x, deltas, false, true), trainedAmong(model), false, true),
      );
}

/**
 * The logarithm of the sum of exponentials, without computing them again: the largest probability
 * is e^max divided by that sum.
 */
function logSumExp(tf: Tf, logits: Tensor, probabilities: Tensor): Tensor {
  return tf.sub(tf.max(logits, 1), tf.log(tf.max(probabilities, 1)));
}

/**
 * `logSumExp` of the logits of features. Its gradient needs no other tensor of the logits' size
 * than the probabilities.
 */
function logNormalizer(model: Model, input: Tensor): Tensor {
  const { tf } = model;
  const output = outputName(model.config);
  const layer: Differentiable = {
    forward(pass, x) {
      const logits = tf.tidy(() => logitsOf(model, x, pass));
      const probabilities = tf.softmax(logits);
      Object.assign(pass.saved, { x, probabilities });
      return logSumExp(tf, logits, probabilities);
    },
    backward(pass, dy) {
      const { x, probabilities } = pass.saved as Record<'x' | 'probabilities', Tensor>;
      const factors = tf.expandDims(dy, 1);
      if (output in pass.saved)
        pass.gradients[output] = tf.matMul(probabilities, tf.mul(x, factors), true);
      const dx = product(pass, probabilities, output, true);
      const deltas = pass.saved[tokenDeltaName(output)];
      if (deltas === undefined) return tf.mul(dx, factors);
      const ofTrained = tf.matMul(probabilities, trainedAmong(model));
      pass.gradients[tokenDeltaName(output)] = tf.matMul(ofTrained, tf.mul(x, factors), true);
      return tf.mul(tf.add(dx, tf.matMul(ofTrained, deltas)), factors);
    },
  };
  return applyWithGradient(model, layer, input, { trained: outputWeights(model) });
}

/**
 * A target's logit comes from its row of the matrix, so there are no one-hot rows of the
 * vocabulary's size.
 */
function targetLogits(model: Model, x: Tensor, targets: Tensor): Tensor {
  return model.tf.sum(model.tf.mul(x, rowsOf(model, outputName(model.config), targets)), 1);
}

function crossEntropy(
  model: Model,
  x: Tensor,
  normalizer: Tensor,
  { targets, mask }: Targets,
): Scalar {
  return meanOf(model.tf, model.tf.sub(normalizer, targetLogits(model, x, targets)), mask);
}

function meanOf(tf: Tf, values: Tensor, mask: Tensor): Scalar {
  const weights = tf.reshape(tf.cast(mask, 'float32'), [-1]);
  return tf.div(tf.sum(tf.mul(values, weights)), tf.maximum(tf.sum(weights), 1));
}
