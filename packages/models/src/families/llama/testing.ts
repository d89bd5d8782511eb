/**
 * Tiny models of the Llama family with random weights, as Hugging Face publishes them, and chats
 * for them.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { elementCount } from '@lockstep/shared';
import { tokenMatrices } from './adapter.ts';
import { architectures, type ModelType } from './architectures.ts';
import { type LlamaConfig, parseLlamaConfig } from './config.ts';
import { llamaWeights } from './weights.ts';

const specialTokens = ['<|endoftext|>', '<|im_start|>', '<|im_end|>'];
/** Pairs that the tokenizer merges. 'Ġ' is a space, and 'Ċ' a line break. */
const merges = [
  'e r',
  's er',
  'u ser',
  'a s',
  's i',
  's t',
  'a n',
  'an t',
  'Ġ t',
  'h e',
  'Ġ i',
  'Ġi s',
  'Ċ Ċ',
];

export const tinyConfig = {
  architectures: ['LlamaForCausalLM'],
  model_type: 'llama',
  vocab_size: specialTokens.length + 256 + merges.length,
  hidden_size: 32,
  intermediate_size: 64,
  num_hidden_layers: 2,
  num_attention_heads: 4,
  num_key_value_heads: 2,
  head_dim: 8,
  max_position_embeddings: 512,
  rms_norm_eps: 1e-5,
  rope_theta: 1000,
  tie_word_embeddings: true,
  bos_token_id: 1,
  eos_token_id: 2,
};

export const chatMlTemplate =
  "{% for message in messages %}{{ '<|im_start|>' + message.role + '\\n' + message.content + '<|im_end|>\\n' }}{% endfor %}" +
  "{% if add_generation_prompt %}{{ '<|im_start|>assistant\\n' }}{% endif %}";

export interface TinyLlama {
  /** Changes to `tinyConfig`, with the names of config.json. */
  readonly config?: Readonly<Record<string, unknown>>;
  readonly seed?: number;
  readonly dtype?: 'BF16' | 'F32';
  /** The first so many tokens share one row, as those do that a base model has never trained. */
  readonly sameRows?: number;
  /**
   * Makes it the language model of one that reads images too, whose config.json has these settings
   * beside its `text_config`.
   */
  readonly multimodal?: Readonly<Record<string, unknown>> | undefined;
}

/** Random weights by name. bfloat16 holds them exactly. */
export function tinyWeights(config: LlamaConfig, seed = 1): Map<string, Float32Array> {
  let state = seed;
  const uniform = (): number => (state = (state * 48_271) % 2_147_483_647) / 2 ** 30 - 1;
  return new Map(
    llamaWeights(config).map(({ name, shape }) => {
      const [mean, limit] = name.endsWith('norm.weight') ? [1 - config.normOffset, 0.3] : [0, 0.3];
      const values = Float32Array.from(
        { length: elementCount(shape) },
        () => mean + limit * uniform(),
      );
      const bits = new Uint32Array(values.buffer);
      bits.forEach((each, index) => (bits[index] = each & 0xff_ff_00_00));
      return [name, values];
    }),
  );
}

/** Writes a model's folder, which transformers loads too, and returns its path. */
export async function writeTinyLlama(
  folder: string,
  { config: changes = {}, seed, dtype = 'BF16', sameRows = 0, multimodal }: TinyLlama = {},
): Promise<string> {
  const { className } = architectures[(changes['model_type'] as ModelType | undefined) ?? 'llama'];
  const own = {
    ...tinyConfig,
    architectures: [className],
    torch_dtype: dtype === 'BF16' ? 'bfloat16' : 'float32',
    ...changes,
  };
  const json = multimodal === undefined ? own : { ...multimodal, text_config: own };
  const config = parseLlamaConfig(json, folder);
  const tokenizerConfig = {
    tokenizer_class: 'PreTrainedTokenizerFast',
    eos_token: '<|im_end|>',
    chat_template: chatMlTemplate,
  };
  const weights = tinyWeights(config, seed);
  for (const name of tokenMatrices(config))
    for (let row = 1; row < sameRows; row += 1)
      weights.get(name)!.copyWithin(row * config.hiddenSize, 0, config.hiddenSize);
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'model.safetensors'), safetensorsOf(config, weights, dtype));
  for (const [name, content] of Object.entries({
    config: json,
    tokenizer: tinyTokenizer(),
    tokenizer_config: tokenizerConfig,
  }))
    await writeFile(join(folder, `${name}.json`), JSON.stringify(content));
  return folder;
}

function safetensorsOf(
  config: LlamaConfig,
  weights: ReadonlyMap<string, Float32Array>,
  dtype: 'BF16' | 'F32',
): Buffer {
  const header: Record<string, object> = { __metadata__: { format: 'pt' } };
  let end = 0;
  const tensors = llamaWeights(config).map(({ name, shape }) => {
    const { buffer } = weights.get(name)!;
    const bytes = Buffer.from(
      dtype === 'F32'
        ? buffer
        : Uint16Array.from(new Uint32Array(buffer), (bits) => bits >>> 16).buffer,
    );
    header[config.isMultimodal ? `language_model.${name}` : name] = {
      dtype,
      shape,
      data_offsets: [end, (end += bytes.length)],
    };
    return bytes;
  });
  const text = JSON.stringify(header);
  const padded = Buffer.from(text.padEnd(Math.ceil(text.length / 8) * 8));
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(padded.length));
  return Buffer.concat([length, padded, ...tensors]);
}

/**
 * The tokenizer.json of a byte-level BPE: special tokens, then a token for each byte, then the
 * merges.
 */
export function tinyTokenizer(): object {
  let moved = 0;
  const isPrintable = (byte: number): boolean =>
    (byte > 32 && byte < 127) || (byte > 160 && byte !== 173);
  const bytes = Array.from({ length: 256 }, (_, byte) =>
    String.fromCodePoint(isPrintable(byte) ? byte : 256 + moved++),
  );
  const tokens = [...specialTokens, ...bytes, ...merges.map((pair) => pair.replace(' ', ''))];
  const byteLevel = {
    type: 'ByteLevel',
    add_prefix_space: false,
    trim_offsets: true,
    use_regex: true,
  };
  const flags = {
    single_word: false,
    lstrip: false,
    rstrip: false,
    normalized: false,
    special: true,
  };
  return {
    version: '1.0',
    added_tokens: specialTokens.map((content, id) => ({ id, content, ...flags })),
    normalizer: null,
    pre_tokenizer: byteLevel,
    post_processor: byteLevel,
    decoder: byteLevel,
    model: {
      type: 'BPE',
      vocab: Object.fromEntries(tokens.map((token, id) => [token, id])),
      merges,
    },
  };
}

/**
 * Lines of JSON: chats in which the assistant names the colour of a thing. Every fifth has a second
 * turn.
 */
export function tinyChats(count: number): string {
  const colours = Object.entries({
    sky: 'blue',
    grass: 'green',
    snow: 'white',
    coal: 'black',
    blood: 'red',
    lemon: 'yellow',
    ash: 'grey',
  });
  const turn = (index: number): object[] => {
    const [thing, colour] = colours[index % colours.length]!;
    return [
      { role: 'user', content: `${index}: ${thing}?` },
      { role: 'assistant', content: colour },
    ];
  };
  const chat = (index: number): string =>
    JSON.stringify({ messages: [...turn(index), ...(index % 5 === 0 ? turn(index + 3) : [])] });
  return Array.from({ length: count }, (_, index) => `${chat(index)}\n`).join('');
}
