/**
 * A model of the Llama family as llama.cpp wants it: its settings, and its tensors by the family's
 * table of names.
 */
import { architectures } from '../families/llama/architectures.ts';
import type { LlamaConfig } from '../families/llama/config.ts';
import { yarnAttentionFactor } from '../families/llama/rope-settings.ts';
import { ropeFrequencies } from '../families/llama/rope.ts';
import { type LlamaWeight, llamaWeights } from '../families/llama/weights.ts';
import { blockLength, type Dtype } from './dtypes.ts';
import type { GgufMetadata } from './gguf-file.ts';
import type { OutputTensor } from './tensor-file.ts';

type Refuse = (what: string) => never;

const architectureOf = ({ modelType }: LlamaConfig): string => architectures[modelType].gguf;

/**
 * Returns the GGUF metadata of a model of the Llama family. `refuse` gets what llama.cpp would
 * compute otherwise, or not at all.
 */
export function llamaMetadata(config: LlamaConfig, refuse: Refuse): GgufMetadata {
  const architecture = architectureOf(config);
  if (architecture !== 'llama' && config.outputBias)
    refuse(`${config.modelType} with attention_bias`);
  const stretch =
    config.ropeScaling?.type === 'longrope' ? Math.max(1, config.ropeScaling.factor) : 1;
  const settings: GgufMetadata = {
    block_count: config.layers,
    // llama.cpp has no window that all blocks share. Within one window, that makes no difference.
    context_length: Math.min(
      Math.round(config.maxPositions * stretch),
      config.slidingWindow ?? Infinity,
    ),
    embedding_length: config.hiddenSize,
    feed_forward_length: config.intermediateSize,
    vocab_size: config.vocabSize,
    'attention.head_count': config.heads,
    'attention.head_count_kv': config.keyValueHeads,
    'attention.key_length': config.headSize,
    'attention.value_length': config.headSize,
    'attention.layer_norm_rms_epsilon': { float32: config.normEpsilon },
    'rope.dimension_count': config.rotarySize,
    'rope.freq_base': { float32: config.ropeTheta },
    ...ropeScalingOf(config, refuse),
    ...ownSettings[config.modelType]?.(config, refuse),
  };
  const entries = Object.entries(settings).map(
    ([key, value]) => [`${architecture}.${key}`, value] as const,
  );
  return {
    'general.architecture': architecture,
    'general.type': 'model',
    ...Object.fromEntries(entries),
  };
}

/** Whether the blocks that differ are each `interval`th one, or else all but those. */
function differsEvery(
  { layers, otherBlocks }: LlamaConfig,
  interval: number,
  areAllOthers: boolean,
): boolean {
  const blocks = Array.from({ length: layers }, (_, block) => block).filter(
    (block) => ((block + 1) % interval !== 0) === areAllOthers,
  );
  return blocks.join() === otherBlocks?.blocks.join();
}

/**
 * The settings that one architecture alone has. What llama.cpp has built in for it must be what the
 * model says.
 */
const ownSettings: Partial<
  Record<LlamaConfig['modelType'], (config: LlamaConfig, refuse: Refuse) => GgufMetadata>
> = {
  smollm3: (config, refuse) =>
    differsEvery(config, 4, false)
      ? {}
      : refuse('SmolLM3 whose no_rope_layers are not every fourth layer'),
  phi3: ({ slidingWindow = 0 }) => ({ 'attention.sliding_window': slidingWindow }),
  ministral3({ queryGrowth, ropeScaling }, refuse) {
    if (queryGrowth !== undefined && ropeScaling?.type !== 'yarn')
      refuse('Ministral 3 without YaRN');
    const beta = { float32: queryGrowth?.beta ?? 0 };
    // Ollama has an engine of its own for this architecture, with other keys. Those of mscale stand
    // for an attention factor of 1.
    const mscale =
      ropeScaling?.type === 'yarn' && ropeScaling.attentionFactor === 1
        ? { float32: 1 }
        : undefined;
    return {
      'attention.temperature_scale': beta,
      'rope.scaling_beta': beta,
      'rope.scaling.mscale': mscale,
      'rope.scaling.mscale_all_dim': mscale,
    };
  },
  gemma3_text(config, refuse) {
    const { slidingWindow, ropeTheta, ropeScaling } = config.otherBlocks!.positions;
    if (!differsEvery(config, 6, true))
      refuse('Gemma 3 whose full-attention layers are not every sixth layer');
    if (ropeScaling !== undefined) refuse('Gemma 3 with scaled RoPE in its sliding layers');
    // llama.cpp knows the model of 27B by its 62 blocks.
    const queryScalar = config.layers === 62 ? config.hiddenSize / config.heads : config.headSize;
    if (config.queryScalar !== queryScalar)
      refuse(`Gemma 3 with a query_pre_attn_scalar other than ${queryScalar}`);
    const theta = { float32: ropeTheta! };
    // The last key is Ollama's.
    return {
      'attention.sliding_window': slidingWindow,
      'rope.freq_base_swa': theta,
      'rope.local.freq_base': theta,
    };
  },
};

function ropeScalingOf(config: LlamaConfig, refuse: Refuse): GgufMetadata {
  const { ropeScaling: scaling } = config;
  if (scaling === undefined) return {};
  // A tensor holds this scaling.
  if (scaling.type === 'llama3')
    return architectureOf(config) === 'llama'
      ? {}
      : refuse(`${config.modelType} with the RoPE of Llama 3`);
  if (scaling.type === 'longrope') {
    if (config.modelType !== 'phi3') refuse(`${config.modelType} with LongRoPE`);
    const { originalMaxPositions, attentionFactor } = scaling;
    return {
      'rope.scaling.original_context_length': originalMaxPositions,
      'rope.scaling.attn_factor': { float32: attentionFactor },
    };
  }
  const shared = {
    'rope.scaling.type': scaling.type,
    'rope.scaling.factor': { float32: scaling.factor },
  };
  if (scaling.type === 'linear') return shared;
  if (scaling.betaFast !== 32 || scaling.betaSlow !== 1)
    refuse('YaRN with a beta_fast other than 32, or a beta_slow other than 1');
  // llama.cpp multiplies the usual factor by this one.
  const unusual = scaling.attentionFactor / yarnAttentionFactor(scaling.factor);
  return {
    ...shared,
    'rope.scaling.original_context_length': scaling.originalMaxPositions,
    'rope.scaling.attn_factor': { float32: unusual },
  };
}

/**
 * Lists the tensors of a Llama model as a GGUF file holds them. `merged`: the values of a weight;
 * those of a linear layer must come in one piece.
 */
export function llamaTensors(
  config: LlamaConfig,
  dtype: Dtype,
  merged: (weight: LlamaWeight) => AsyncIterable<Float32Array>,
): OutputTensor[] {
  const tensors = llamaWeights(config).map((weight): OutputTensor => ({
    name: weight.gguf,
    shape: weight.shape,
    dtype: dtypeOf(weight.shape, dtype),
    async *pieces() {
      const { rotaryHeads, shape, ggufOffset } = weight;
      for await (const piece of merged(weight))
        if (ggufOffset) yield piece.map((value) => value + ggufOffset);
        else
          yield rotaryHeads === undefined
            ? piece
            : pairNeighbours(piece, shape[0]!, config.headSize);
    },
  }));
  const divisors = Object.entries(ropeDivisors(config)).map(([name, values]): OutputTensor => ({
    name: `${name}.weight`,
    shape: [values.length],
    dtype: 'float32',
    pieces: () => [Float32Array.from(values)],
  }));
  return [...divisors, ...tensors];
}

/** Returns the divisor of each pair's frequency, for the scalings that GGUF holds as tensors. */
function ropeDivisors(config: LlamaConfig): Record<string, readonly number[]> {
  const { ropeScaling: scaling } = config;
  if (scaling?.type === 'longrope')
    return { rope_factors_long: scaling.longFactors, rope_factors_short: scaling.shortFactors };
  if (scaling?.type !== 'llama3') return {};
  const plain = ropeFrequencies({ ...config, ropeScaling: undefined });
  const scaled = ropeFrequencies(config);
  return { rope_freqs: plain.map((frequency, pair) => frequency / scaled[pair]!) };
}

/** llama.cpp takes norms and biases in float32 only, and quantizes only rows of whole blocks. */
function dtypeOf(shape: readonly number[], wanted: Dtype): Dtype {
  if (shape.length === 1) return 'float32';
  return wanted === 'q8_0' && shape[1]! % blockLength !== 0 ? 'float16' : wanted;
}

/**
 * Reorders the rows of each head. RoPE turns row i with row i + headSize / 2 in transformers, and
 * row 2i with row 2i + 1 in llama.cpp's Llama. Without this a model still gives plausible answers,
 * with wrong probabilities.
 */
function pairNeighbours(values: Float32Array, rows: number, headSize: number): Float32Array {
  const width = values.length / rows;
  const paired = new Float32Array(values.length);
  for (let head = 0; head < rows; head += headSize)
    for (let row = 0; row < headSize; row += 1) {
      const target = head + (row < headSize / 2 ? 2 * row : 2 * row - headSize + 1);
      paired.set(values.subarray((head + row) * width, (head + row + 1) * width), target * width);
    }
  return paired;
}
