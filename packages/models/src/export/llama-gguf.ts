/** A model of the Llama family as llama.cpp wants it: its settings, and its tensors by the family's table of names. */
import type { LlamaConfig } from '../families/llama/config.ts';
import { ropeFrequencies } from '../families/llama/rope.ts';
import { type LlamaWeight, llamaWeights } from '../families/llama/weights.ts';
import { portableLog } from '../layers/portable-math.ts';
import { blockLength, type Dtype } from './dtypes.ts';
import type { GgufMetadata } from './gguf-file.ts';
import type { OutputTensor } from './tensor-file.ts';

type Refuse = (what: string) => never;

/** llama.cpp counts Mistral as a Llama. */
const architectureOf = ({ modelType }: LlamaConfig): string => (modelType === 'mistral' ? 'llama' : modelType);

/** `refuse` gets what llama.cpp would compute otherwise, or not at all. */
export function llamaMetadata(config: LlamaConfig, refuse: Refuse): GgufMetadata {
  const architecture = architectureOf(config);
  if (architecture !== 'llama' && config.outputBias) refuse(`${config.modelType} with attention_bias`);
  const settings: GgufMetadata = {
    block_count: config.layers,
    // llama.cpp's Llama has no sliding window. Within one window, that makes no difference.
    context_length: Math.min(config.maxPositions, config.slidingWindow ?? Infinity),
    embedding_length: config.hiddenSize,
    feed_forward_length: config.intermediateSize,
    vocab_size: config.vocabSize,
    'attention.head_count': config.heads,
    'attention.head_count_kv': config.keyValueHeads,
    'attention.key_length': config.headSize,
    'attention.value_length': config.headSize,
    'attention.layer_norm_rms_epsilon': { float32: config.normEpsilon },
    'rope.dimension_count': config.headSize,
    'rope.freq_base': { float32: config.ropeTheta },
    ...ropeScalingOf(config, refuse),
  };
  const entries = Object.entries(settings).map(([key, value]) => [`${architecture}.${key}`, value] as const);
  return { 'general.architecture': architecture, 'general.type': 'model', ...Object.fromEntries(entries) };
}

function ropeScalingOf(config: LlamaConfig, refuse: Refuse): GgufMetadata {
  const { ropeScaling: scaling } = config;
  if (scaling === undefined) return {};
  // A tensor holds this scaling.
  if (scaling.type === 'llama3') return architectureOf(config) === 'llama' ? {} : refuse(`${config.modelType} with the RoPE of Llama 3`);
  const shared = { 'rope.scaling.type': scaling.type, 'rope.scaling.factor': { float32: scaling.factor } };
  if (scaling.type === 'linear') return shared;
  if (scaling.betaFast !== 32 || scaling.betaSlow !== 1) refuse('YaRN with another beta_fast than 32, or beta_slow than 1');
  // llama.cpp multiplies the usual factor by this one.
  const unusual = scaling.attentionFactor / (0.1 * portableLog(scaling.factor) + 1);
  return {
    ...shared,
    'rope.scaling.original_context_length': scaling.originalMaxPositions,
    'rope.scaling.attn_factor': { float32: unusual },
  };
}

/** `merged`: the values of a weight; those of a linear layer must come in one piece. */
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
      const { rotaryHeads, shape } = weight;
      for await (const piece of merged(weight)) yield rotaryHeads === undefined ? piece : pairNeighbours(piece, shape[0]!, config.headSize);
    },
  }));
  if (config.ropeScaling?.type !== 'llama3') return tensors;
  const [plain, scaled] = [ropeFrequencies({ ...config, ropeScaling: undefined }), ropeFrequencies(config)];
  const divisors = Float32Array.from(plain, (frequency, pair) => frequency / scaled[pair]!);
  return [{ name: 'rope_freqs.weight', shape: [divisors.length], dtype: 'float32', pieces: () => [divisors] }, ...tensors];
}

/** llama.cpp takes norms and biases in float32 only, and quantizes only rows of whole blocks. */
function dtypeOf(shape: readonly number[], wanted: Dtype): Dtype {
  if (shape.length === 1) return 'float32';
  return wanted === 'q8_0' && shape[1]! % blockLength !== 0 ? 'float16' : wanted;
}

/**
 * Reorders the rows of each head. RoPE turns row i with row i + headSize / 2 in transformers, and row 2i with row 2i + 1 in llama.cpp's
 * Llama. Without this a model still gives plausible answers, with wrong probabilities.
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
