/** The weights of the Llama family as they are published: one table of names and shapes, for training and for every export. */
import { elementCount } from '@lockstep/shared';
import type { LlamaConfig } from './config.ts';

/** The linear layers of a block, which LoRA can adapt, by their names in transformers and PEFT. */
export const linearModules = ['q_proj', 'k_proj', 'v_proj', 'o_proj', 'gate_proj', 'up_proj', 'down_proj'] as const;
export type LinearModule = (typeof linearModules)[number];

export interface LlamaWeight {
  /** The name in safetensors files: `model.layers.0.self_attn.q_proj.weight`. */
  readonly name: string;
  /** Matrices are [outputs, inputs]. */
  readonly shape: readonly number[];
  /** The name in GGUF files: `blk.0.attn_q.weight`. */
  readonly gguf: string;
  /** The linear layer whose matrix this is. */
  readonly module?: LinearModule;
  /** The number of heads, if GGUF orders each head's rows otherwise: its RoPE for `llama` pairs neighbours, not halves. */
  readonly rotaryHeads?: number;
}

export const embeddingsName = 'model.embed_tokens.weight';
export const finalNormName = 'model.norm.weight';

/** The name of the matrix that gives the logits. */
export function outputName({ tiedEmbeddings }: LlamaConfig): string {
  return tiedEmbeddings ? embeddingsName : 'lm_head.weight';
}

/** What the names of a block's weights begin with. */
export function blockPrefix(block: number): string {
  return `model.layers.${block}.`;
}

/** Lists every weight that a model with this configuration has. */
export function llamaWeights(config: LlamaConfig): LlamaWeight[] {
  const { vocabSize, hiddenSize, layers, tiedEmbeddings } = config;
  return [
    { name: embeddingsName, shape: [vocabSize, hiddenSize], gguf: 'token_embd.weight' },
    ...Array.from({ length: layers }, (_, block) => blockWeights(config, block)).flat(),
    { name: finalNormName, shape: [hiddenSize], gguf: 'output_norm.weight' },
    ...(tiedEmbeddings ? [] : [{ name: outputName(config), shape: [vocabSize, hiddenSize], gguf: 'output.weight' }]),
  ];
}

export function parameterCount(weights: readonly Pick<LlamaWeight, 'shape'>[]): number {
  return weights.reduce((sum, { shape }) => sum + elementCount(shape), 0);
}

function blockWeights(config: LlamaConfig, block: number): LlamaWeight[] {
  const { modelType, hiddenSize, intermediateSize, heads, keyValueHeads, headSize, qkvBias, outputBias, mlpBias } = config;
  const names = (name: string, gguf: string, kind: string) => ({
    name: `${blockPrefix(block)}${name}.${kind}`,
    gguf: `blk.${block}.${gguf}.${kind}`,
  });
  const norm = (name: string, gguf: string, size: number): LlamaWeight => ({ ...names(name, gguf, 'weight'), shape: [size] });
  const linear = (name: string, gguf: string, shape: [number, number], hasBias: boolean, rotaryHeads?: number): LlamaWeight[] => {
    const order = rotaryHeads !== undefined && (modelType === 'llama' || modelType === 'mistral') ? { rotaryHeads } : {};
    const matrix = { ...names(name, gguf, 'weight'), shape, module: name.split('.')[1] as LinearModule, ...order };
    return hasBias ? [matrix, { ...names(name, gguf, 'bias'), shape: [shape[0]], ...order }] : [matrix];
  };
  const [queries, keys] = [heads * headSize, keyValueHeads * headSize];
  return [
    norm('input_layernorm', 'attn_norm', hiddenSize),
    ...linear('self_attn.q_proj', 'attn_q', [queries, hiddenSize], qkvBias, heads),
    ...linear('self_attn.k_proj', 'attn_k', [keys, hiddenSize], qkvBias, keyValueHeads),
    ...linear('self_attn.v_proj', 'attn_v', [keys, hiddenSize], qkvBias),
    ...(config.queryKeyNorm ? [norm('self_attn.q_norm', 'attn_q_norm', headSize), norm('self_attn.k_norm', 'attn_k_norm', headSize)] : []),
    ...linear('self_attn.o_proj', 'attn_output', [hiddenSize, queries], outputBias),
    norm('post_attention_layernorm', 'ffn_norm', hiddenSize),
    ...linear('mlp.gate_proj', 'ffn_gate', [intermediateSize, hiddenSize], mlpBias),
    ...linear('mlp.up_proj', 'ffn_up', [intermediateSize, hiddenSize], mlpBias),
    ...linear('mlp.down_proj', 'ffn_down', [hiddenSize, intermediateSize], mlpBias),
  ];
}
