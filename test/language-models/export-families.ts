/**
 * A tiny model of each kind that is exported, with a tokenizer and a chat template of the kind that
 * the published ones have.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { wordPatterns } from '../../packages/models/src/formats/gguf-vocabulary.ts';
import { writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';

type Json = Readonly<Record<string, unknown>>;

export interface Family {
  /** Changes to the files of `writeTinyLlama`. */
  readonly config: Json;
  readonly multimodal?: Json;
  readonly tokenizer: Json;
  readonly tokenizer_config?: Json;
  /** What llama.cpp may differ by even in float32. */
  readonly ggufTolerance?: number;
  /** Why Ollama computes other probabilities than transformers and llama.cpp, if it does. */
  readonly differsInOllama?: string;
  /** For `--set`. */
  readonly settings: readonly string[];
}

const byteLevel = {
  type: 'ByteLevel',
  add_prefix_space: false,
  trim_offsets: true,
  use_regex: true,
};
const splitBy = (Regex: string): Json => ({
  type: 'Sequence',
  pretokenizers: [
    { type: 'Split', pattern: { Regex }, behavior: 'Isolated', invert: false },
    { ...byteLevel, use_regex: false },
  ],
});

/** A post-processor that puts a token before each text. */
function beginningWith(token: string, id: number): Json {
  const single = [
    { SpecialToken: { id: token, type_id: 0 } },
    { Sequence: { id: 'A', type_id: 0 } },
  ];
  const pair = [...single, { Sequence: { id: 'B', type_id: 0 } }];
  return {
    type: 'TemplateProcessing',
    single,
    pair,
    special_tokens: { [token]: { id: token, ids: [id], tokens: [token] } },
  };
}

/** SentencePiece as a BPE with a token for each byte that has no other. */
function sentencePiece(
  special = ['<unk>', '<s>', '</s>', '[INST]', '[/INST]'],
  stripping: readonly string[] = [],
): Json {
  const bytes = Array.from(
    { length: 256 },
    (_, byte) => `<0x${byte.toString(16).toUpperCase().padStart(2, '0')}>`,
  );
  const merges = ['e r', 'h e', '▁ t', '▁t he', 'r e', 'i s', '▁ is'];
  const tokens = [
    ...special,
    ...bytes,
    ...'▁ e h i r s t'.split(' '),
    ...merges.map((pair) => pair.replace(' ', '')),
  ];
  const flags = {
    single_word: false,
    lstrip: false,
    rstrip: false,
    normalized: false,
    special: true,
  };
  return {
    added_tokens: special.map((content, id) => ({
      id,
      content,
      ...flags,
      rstrip: stripping.includes(content),
    })),
    pre_tokenizer: { type: 'Metaspace', replacement: '▁', prepend_scheme: 'first', split: false },
    post_processor: beginningWith('<s>', 1),
    decoder: {
      type: 'Sequence',
      decoders: [
        { type: 'Replace', pattern: { String: '▁' }, content: ' ' },
        { type: 'ByteFallback' },
        { type: 'Fuse' },
      ],
    },
    model: {
      type: 'BPE',
      unk_token: '<unk>',
      byte_fallback: true,
      vocab: Object.fromEntries(tokens.map((token, id) => [token, id])),
      merges,
    },
  };
}

/** Begins with the first token, and has a system prompt of its own. */
const withSystemPrompt =
  "{{ bos_token }}{% if messages[0].role != 'system' %}<|im_start|>system: Be kind.<|im_end|>{% endif %}" +
  "{% for message in messages %}<|im_start|>{{ message.role + ':\\n' + message.content }}<|im_end|>{% endfor %}" +
  "{% if add_generation_prompt %}{{ '<|im_start|>assistant:\\n' }}{% endif %}";
/** Puts the system prompt before the last question. */
const withInstructions =
  "{{ bos_token }}{% for message in messages %}{% if message.role == 'user' %}{{ '[INST] ' }}" +
  "{% if loop.last and messages[0].role == 'system' %}{{ messages[0].content + '\\n\\n' }}{% endif %}{{ message.content }}[/INST]" +
  "{% elif message.role == 'assistant' %}{{ ' ' + message.content + eos_token }}{% endif %}{% endfor %}";

const withRoleTokens =
  "{% for message in messages %}{{ '<|' + message.role + '|>\\n' + message.content + '<|end|>\\n' }}{% endfor %}" +
  "{% if add_generation_prompt %}{{ '<|assistant|>\\n' }}{% endif %}";
/** Calls the assistant `model`, and puts the system prompt before the first question. */
const withModelTurns =
  "{{ bos_token }}{% set skipped = 1 if messages[0].role == 'system' else 0 %}{% for message in messages[skipped:] %}" +
  "{{ '<start_of_turn>' + ('model' if message.role == 'assistant' else 'user') + '\\n' }}" +
  "{% if loop.first and skipped %}{{ messages[0].content + '\\n\\n' }}{% endif %}{{ message.content + '<end_of_turn>\\n' }}{% endfor %}" +
  "{% if add_generation_prompt %}{{ '<start_of_turn>model\\n' }}{% endif %}";

const spacesAsMarks = { type: 'Replace', pattern: { String: ' ' }, content: '▁' };
const phiTokens = ['</s>', '<|end|>', '<|system|>', '<|user|>', '<|assistant|>'];
const phiTokenizer = {
  ...sentencePiece(['<unk>', '<s>', ...phiTokens, '<|endoftext|>'], phiTokens),
  normalizer: { type: 'Sequence', normalizers: [{ type: 'Prepend', prepend: '▁' }, spacesAsMarks] },
  pre_tokenizer: null,
  post_processor: null,
};
const gemma = {
  config: {
    model_type: 'gemma3_text',
    vocab_size: 288,
    num_hidden_layers: 6,
    sliding_window: 8,
    query_pre_attn_scalar: 8,
    rope_local_base_freq: 100,
  },
  tokenizer: {
    ...sentencePiece(['<unk>', '<bos>', '<end_of_turn>', '<eos>', '<start_of_turn>']),
    normalizer: spacesAsMarks,
    pre_tokenizer: null,
    post_processor: beginningWith('<bos>', 1),
  },
  tokenizer_config: {
    bos_token: '<bos>',
    eos_token: '<end_of_turn>',
    unk_token: '<unk>',
    chat_template: withModelTurns,
  },
  // llama.cpp looks GELU up in a table of float16.
  ggufTolerance: 0.003,
};
const vision = {
  hidden_size: 8,
  intermediate_size: 8,
  num_hidden_layers: 1,
  num_attention_heads: 1,
  image_size: 8,
  patch_size: 4,
};

const longRope = { type: 'longrope', short_factor: [1, 1.5, 3], long_factor: [2, 5, 9] };
const llama3Rope = {
  rope_type: 'llama3',
  factor: 8,
  low_freq_factor: 1,
  high_freq_factor: 4,
  original_max_position_embeddings: 64,
};
const yarn = { rope_type: 'yarn', factor: 4, original_max_position_embeddings: 128 };

export const families: Readonly<Record<string, Family>> = {
  smollm2: {
    config: {
      rope_scaling: { rope_type: 'linear', factor: 2 },
      attention_bias: true,
      mlp_bias: true,
    },
    tokenizer: {
      pre_tokenizer: {
        type: 'Sequence',
        pretokenizers: [{ type: 'Digits', individual_digits: true }, byteLevel],
      },
    },
    settings: [],
  },
  llama3: {
    config: { rope_scaling: llama3Rope, tie_word_embeddings: false },
    tokenizer: {
      pre_tokenizer: splitBy(wordPatterns['llama-bpe']),
      post_processor: beginningWith('<|endoftext|>', 0),
    },
    tokenizer_config: { bos_token: '<|endoftext|>', chat_template: withSystemPrompt },
    settings: ['rank=4', 'alpha=12', 'modules=q_proj,k_proj,down_proj', 'tokens=2,1'],
  },
  'qwen2.5': {
    config: { model_type: 'qwen2', vocab_size: 288, rope_scaling: yarn },
    tokenizer: { normalizer: { type: 'NFC' }, pre_tokenizer: splitBy(wordPatterns.qwen2) },
    settings: ['tokens=1,2'],
  },
  qwen3: {
    config: { model_type: 'qwen3', head_dim: 16, rope_scaling: { ...yarn, attention_factor: 1.3 } },
    tokenizer: { normalizer: { type: 'NFC' }, pre_tokenizer: splitBy(wordPatterns.qwen2) },
    differsInOllama: "it ignores YaRN's attention factor",
    settings: [],
  },
  'qwen3, without an attention factor': {
    config: { model_type: 'qwen3', head_dim: 16, rope_scaling: { ...yarn, attention_factor: 1 } },
    tokenizer: { normalizer: { type: 'NFC' }, pre_tokenizer: splitBy(wordPatterns.qwen2) },
    settings: [],
  },
  'mistral-7b': {
    config: {
      model_type: 'mistral',
      vocab_size: 288,
      sliding_window: 256,
      tie_word_embeddings: false,
    },
    tokenizer: sentencePiece(),
    tokenizer_config: {
      bos_token: '<s>',
      eos_token: '</s>',
      unk_token: '<unk>',
      chat_template: withInstructions,
    },
    settings: [],
  },
  'mistral-nemo, all weights': {
    config: { model_type: 'mistral', head_dim: 16, sliding_window: null },
    tokenizer: { pre_tokenizer: splitBy(wordPatterns.tekken) },
    settings: ['lora=false'],
  },
  smollm3: {
    config: { model_type: 'smollm3', num_hidden_layers: 4, pad_token_id: 0 },
    tokenizer: { pre_tokenizer: splitBy(wordPatterns['llama-bpe']) },
    settings: [],
  },
  phi3: {
    config: {
      model_type: 'phi3',
      vocab_size: 288,
      sliding_window: 256,
      tie_word_embeddings: false,
      pad_token_id: 0,
    },
    tokenizer: phiTokenizer,
    tokenizer_config: {
      bos_token: '<s>',
      eos_token: '<|end|>',
      unk_token: '<unk>',
      chat_template: withRoleTokens,
    },
    settings: ['modules=qkv_proj,gate_up_proj'],
  },
  'phi4-mini': {
    config: {
      model_type: 'phi3',
      partial_rotary_factor: 0.75,
      original_max_position_embeddings: 256,
      rope_scaling: longRope,
      pad_token_id: 0,
    },
    tokenizer: { pre_tokenizer: splitBy(wordPatterns['gpt-4o']) },
    settings: [],
  },
  'ministral3, which reads images': {
    config: {
      model_type: 'ministral3',
      tie_word_embeddings: false,
      rope_parameters: {
        ...yarn,
        rope_theta: 1000,
        factor: 16,
        original_max_position_embeddings: 32,
        mscale: 1,
        mscale_all_dim: 1,
        llama_4_scaling_beta: 0.1,
      },
    },
    multimodal: {
      model_type: 'mistral3',
      tie_word_embeddings: false,
      vision_config: { ...vision, model_type: 'pixtral', head_dim: 8 },
    },
    tokenizer: { pre_tokenizer: splitBy(wordPatterns.tekken) },
    settings: ['tokens=1,2'],
  },
  gemma3: {
    ...gemma,
    differsInOllama: 'its sliding window is one token wider',
    settings: ['tokens=2,4'],
  },
  'gemma3, which reads images': {
    ...gemma,
    config: {
      ...gemma.config,
      sliding_window: 256,
      rope_scaling: { rope_type: 'linear', factor: 8 },
    },
    multimodal: { model_type: 'gemma3', vision_config: vision, mm_tokens_per_image: 4 },
    settings: [],
  },
};

export async function writeFamily(folder: string, family: Family): Promise<void> {
  await writeTinyLlama(folder, { config: family.config, multimodal: family.multimodal });
  for (const name of ['tokenizer', 'tokenizer_config'] as const) {
    const path = join(folder, `${name}.json`);
    await writeFile(
      path,
      JSON.stringify({ ...(JSON.parse(await readFile(path, 'utf8')) as Json), ...family[name] }),
    );
  }
}
