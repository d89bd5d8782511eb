/**
 * The differences between the architectures of the Llama family, by their `model_type` in
 * config.json. Data alone.
 */

export type Json = Readonly<Record<string, unknown>>;

/** An architecture's differences from Llama, whatever its config.json says. */
export interface Traits {
  /** Whether each head's queries and keys are normalized, as in Qwen 3. */
  readonly queryKeyNorm: boolean;
  /** Whether the outputs of attention and the MLP are normalized too, as in Gemma. */
  readonly outputNorms: boolean;
  /** The offset that norms add to their weights. */
  readonly normOffset: 0 | 1;
  /** Whether embeddings are multiplied by the root of `hiddenSize`. */
  readonly scalesEmbeddings: boolean;
  /** The activation of the MLP's gate, by its name in transformers. */
  readonly activation: 'silu' | 'gelu_pytorch_tanh';
  /**
   * Whether queries, keys and values come from one matrix, and the MLP's gate and its input from
   * another, as in Phi.
   */
  readonly fusedProjections: boolean;
}

export const llamaTraits: Traits = {
  queryKeyNorm: false,
  outputNorms: false,
  normOffset: 0,
  scalesEmbeddings: false,
  activation: 'silu',
  fusedProjections: false,
};

export interface Architecture {
  /** Its class in transformers. */
  readonly className: string;
  /** Its `general.architecture` in GGUF files. */
  readonly gguf: string;
  /**
   * Whether RoPE in llama.cpp turns neighbouring elements of a head, where transformers pairs its
   * halves.
   */
  readonly ggufPairsNeighbours?: true;
  /** The defaults of transformers for settings that a config.json leaves out. */
  readonly defaults: Json;
  /** Settings that only some architectures read. Others ignore them, as in transformers. */
  readonly reads: readonly string[];
  /** More settings of which one value is implemented. */
  readonly fixed?: Json;
  readonly traits?: Partial<Traits> & { readonly qkvBias?: true };
}

const table = {
  llama: {
    className: 'LlamaForCausalLM',
    gguf: 'llama',
    ggufPairsNeighbours: true,
    defaults: { max_position_embeddings: 2048 },
    reads: ['attention_bias', 'mlp_bias'],
  },
  mistral: {
    className: 'MistralForCausalLM',
    gguf: 'llama',
    ggufPairsNeighbours: true,
    defaults: { max_position_embeddings: 131_072, num_key_value_heads: 8, sliding_window: 4096 },
    reads: ['sliding_window'],
  },
  qwen2: {
    className: 'Qwen2ForCausalLM',
    gguf: 'qwen2',
    defaults: { max_position_embeddings: 32_768, num_key_value_heads: 32 },
    reads: [],
    traits: { qkvBias: true },
  },
  qwen3: {
    className: 'Qwen3ForCausalLM',
    gguf: 'qwen3',
    defaults: { max_position_embeddings: 32_768, num_key_value_heads: 32, head_dim: 128 },
    reads: ['attention_bias'],
    traits: { queryKeyNorm: true },
  },
  smollm3: {
    className: 'SmolLM3ForCausalLM',
    gguf: 'smollm3',
    ggufPairsNeighbours: true,
    defaults: {
      max_position_embeddings: 32_768,
      num_key_value_heads: 4,
      rope_theta: 2e6,
      no_rope_layer_interval: 4,
      tie_word_embeddings: true,
    },
    reads: ['attention_bias', 'mlp_bias', 'no_rope_layers'],
  },
  phi3: {
    className: 'Phi3ForCausalLM',
    gguf: 'phi3',
    defaults: {
      max_position_embeddings: 4096,
      original_max_position_embeddings: 4096,
      rms_norm_eps: 1e-5,
    },
    reads: ['sliding_window', 'partial_rotary_factor', 'original_max_position_embeddings'],
    fixed: { resid_pdrop: 0, embd_pdrop: 0 },
    traits: { fusedProjections: true },
  },
  ministral3: {
    className: 'Ministral3ForCausalLM',
    gguf: 'mistral3',
    ggufPairsNeighbours: true,
    defaults: {
      max_position_embeddings: 262_144,
      num_key_value_heads: 8,
      head_dim: 128,
      rms_norm_eps: 1e-5,
      rope_parameters: {
        rope_type: 'yarn',
        rope_theta: 1e6,
        factor: 16,
        original_max_position_embeddings: 16_384,
        mscale: 1,
        mscale_all_dim: 1,
        llama_4_scaling_beta: 0.1,
      },
    },
    reads: ['sliding_window', 'llama_4_scaling_beta'],
  },
  gemma3_text: {
    className: 'Gemma3ForCausalLM',
    gguf: 'gemma3',
    // The published files of Gemma 3 4B leave out most of these.
    defaults: {
      vocab_size: 262_208,
      num_attention_heads: 8,
      num_key_value_heads: 4,
      head_dim: 256,
      query_pre_attn_scalar: 256,
      max_position_embeddings: 131_072,
      rope_theta: 1e6,
      rope_local_base_freq: 10_000,
      sliding_window: 4096,
      sliding_window_pattern: 6,
      tie_word_embeddings: true,
    },
    reads: ['attention_bias', 'query_pre_attn_scalar', 'sliding_window_pattern'],
    fixed: {
      hidden_activation: 'gelu_pytorch_tanh',
      final_logit_softcapping: null,
      attn_logit_softcapping: null,
      use_bidirectional_attention: false,
    },
    traits: {
      queryKeyNorm: true,
      outputNorms: true,
      normOffset: 1,
      scalesEmbeddings: true,
      activation: 'gelu_pytorch_tanh',
    },
  },
} as const satisfies Record<string, Architecture>;

export type ModelType = keyof typeof table;

export const architectures: Readonly<Record<ModelType, Architecture>> = table;

/**
 * Models that read images too, with the `model_type` of their language model if its `text_config`
 * names none. That alone is trained.
 */
export const multimodalTypes: Readonly<Record<string, ModelType>> = {
  gemma3: 'gemma3_text',
  mistral3: 'mistral',
};
