/**
 * The tokenizer of a GGUF file as the files of transformers, which cut texts into the tokens that
 * llama.cpp gives. Pure.
 */
import type { GgufEntry, GgufHeader } from './gguf.ts';
import { invalid } from './source-file.ts';

/** The values of `tokenizer.ggml.token_type`. */
export const tokenTypes = {
  normal: 1,
  unknown: 2,
  control: 3,
  userDefined: 4,
  unused: 5,
  byte: 6,
} as const;

const contractions = "(?i:'s|'t|'re|'ve|'m|'ll|'d)";
const beforeWord = String.raw`[^\r\n\p{L}\p{N}]?`;
const spaces = String.raw`\s*[\r\n]+|\s+(?!\S)|\s+`;
const upper = String.raw`[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]`;
const lower = String.raw`[\p{Ll}\p{Lm}\p{Lo}\p{M}]`;

/**
 * The regular expressions by which tokenizers cut a text into words, by llama.cpp's names for them.
 */
export const wordPatterns = {
  'llama-bpe': String.raw`${contractions}|${beforeWord}\p{L}+|\p{N}{1,3}| ?[^\s\p{L}\p{N}]+[\r\n]*|${spaces}`,
  qwen2: String.raw`${contractions}|${beforeWord}\p{L}+|\p{N}| ?[^\s\p{L}\p{N}]+[\r\n]*|${spaces}`,
  tekken: String.raw`${beforeWord}${upper}*${lower}+|${beforeWord}${upper}+${lower}*|\p{N}| ?[^\s\p{L}\p{N}]+[\r\n/]*|${spaces}`,
  'gpt-4o': String.raw`${beforeWord}${upper}*${lower}+${contractions}?|${beforeWord}${upper}+${lower}*${contractions}?|\p{N}{1,3}| ?[^\s\p{L}\p{N}]+[\r\n/]*|${spaces}`,
} as const;

const byteLevel = {
  type: 'ByteLevel',
  add_prefix_space: false,
  trim_offsets: true,
  use_regex: true,
};
const splitBy = (Regex: string): object => ({
  type: 'Sequence',
  pretokenizers: [
    { type: 'Split', pattern: { Regex }, behavior: 'Isolated', invert: false },
    { ...byteLevel, use_regex: false },
  ],
});

/** The pre-tokenizer that llama.cpp has built in for a value of `tokenizer.ggml.pre`. */
interface PreTokenizer {
  readonly pre_tokenizer: object;
  readonly normalizer?: object;
  /** Whether a word that is a token stays whole, even if no merges lead to it. */
  readonly ignoresMerges?: true;
  /** Whether texts begin with `bos`, in a file that does not say. */
  readonly addsBos?: true;
}

const ofLlama3 = {
  pre_tokenizer: splitBy(wordPatterns['llama-bpe']),
  ignoresMerges: true,
} as const;
const ofQwen = { pre_tokenizer: splitBy(wordPatterns.qwen2), normalizer: { type: 'NFC' } };
const preTokenizers: Readonly<Record<string, PreTokenizer>> = {
  'gpt-2': { pre_tokenizer: byteLevel },
  smollm: {
    pre_tokenizer: {
      type: 'Sequence',
      pretokenizers: [{ type: 'Digits', individual_digits: true }, byteLevel],
    },
  },
  'llama-bpe': { ...ofLlama3, addsBos: true },
  llama3: { ...ofLlama3, addsBos: true },
  // SmolLM3, and Phi-4.
  'smaug-bpe': ofLlama3,
  dbrx: { pre_tokenizer: ofLlama3.pre_tokenizer },
  qwen2: ofQwen,
  'deepseek-r1-qwen': ofQwen,
  tekken: { pre_tokenizer: splitBy(wordPatterns.tekken), ignoresMerges: true, addsBos: true },
  'gpt-4o': { pre_tokenizer: splitBy(wordPatterns['gpt-4o']) },
};

interface Token {
  readonly id: number;
  readonly content: string;
  readonly type: number;
}

type Entry = (name: string) => GgufEntry | undefined;

/**
 * The contents of tokenizer.json and tokenizer_config.json. Throws `init-invalid` for a kind of
 * tokenizer that is not known.
 */
export function tokenizerOfGguf({ path, metadata }: GgufHeader): {
  readonly tokenizer: object;
  readonly config: object;
} {
  const refuse = (what: string): never =>
    invalid(
      path,
      `it has ${what}. Give --tokenizer the model that it was converted from, such as hf:OWNER/NAME`,
    );
  const entry: Entry = (name) => metadata.get(`tokenizer.ggml.${name}`);
  const texts = entry('tokens');
  const types = entry('token_type');
  const kind = entry('model');
  if (!Array.isArray(texts) || !Array.isArray(types) || types.length !== texts.length)
    return refuse('no tokenizer');
  if (kind !== 'gpt2' && kind !== 'llama')
    refuse(`a tokenizer of the kind ${JSON.stringify(kind)}`);
  const tokens = texts
    .map((content, id): Token => ({ id, content: String(content), type: Number(types[id]) }))
    .filter(({ type }) => type !== tokenTypes.unused);
  const textOf = (name: string): string | undefined =>
    tokens.find(({ id }) => id === entry(`${name}_token_id`))?.content;
  const bos = textOf('bos');
  const eos = textOf('eos');
  const { addsBos, model, ...steps } =
    kind === 'gpt2' ? bytePairs(entry, refuse) : sentencePiece(entry, tokens);
  // GGUF has no setting for Phi-3's tokens, which take the white space behind them. llama.cpp goes
  // by the model's name.
  const strips = kind === 'llama' && /phi-?3/i.test(String(metadata.get('general.name')));
  const added = tokens
    .filter(
      ({ type, content }) =>
        (type !== tokenTypes.normal && type !== tokenTypes.byte) ||
        content === bos ||
        content === eos,
    )
    .map(({ id, content, type }) => {
      const rstrip = strips && !['<unk>', '<s>', '<|endoftext|>'].includes(content);
      return {
        id,
        content,
        single_word: false,
        lstrip: false,
        rstrip,
        normalized: false,
        special: type !== tokenTypes.userDefined,
      };
    });
  const first =
    (entry('add_bos_token') ?? addsBos) === true
      ? added.find(({ content }) => content === bos)
      : undefined;
  const tokenizer = {
    version: '1.0',
    added_tokens: added,
    ...steps,
    post_processor: first === undefined ? null : beginningWith(first),
    model: {
      type: 'BPE',
      vocab: Object.fromEntries(tokens.map(({ content, id }) => [content, id])),
      ...model,
    },
  };
  const [defaultTemplate, forTools] = ['', '.tool_use'].map((name) =>
    metadata.get(`tokenizer.chat_template${name}`),
  );
  const named = Object.entries({ default: defaultTemplate, tool_use: forTools }).map(
    ([name, template]) => ({
      name,
      template,
    }),
  );
  const config = {
    tokenizer_class: 'PreTrainedTokenizerFast',
    bos_token: bos,
    eos_token: eos,
    chat_template: forTools ? named : defaultTemplate,
  };
  return { tokenizer, config };
}

function bytePairs(entry: Entry, refuse: (what: string) => never) {
  const name = String(entry('pre') ?? 'default');
  if (!Object.hasOwn(preTokenizers, name))
    refuse(`a tokenizer with the pre-tokenizer '${name}', which is not implemented`);
  const {
    pre_tokenizer,
    normalizer = null,
    ignoresMerges = false,
    addsBos = false,
  } = preTokenizers[name]!;
  const merges = entry('merges') ?? refuse('a tokenizer without merges');
  return {
    normalizer,
    pre_tokenizer,
    decoder: byteLevel,
    addsBos,
    model: { merges, ignore_merges: ignoresMerges },
  };
}

/**
 * SentencePiece joins the neighbours whose union has the highest score. So each way to cut a token
 * into two others is a merge.
 */
function sentencePiece(entry: Entry, tokens: readonly Token[]) {
  const scores = (entry('scores') ?? []) as readonly number[];
  const normal = tokens.filter(({ type }) => type === tokenTypes.normal);
  const known = new Set(normal.map(({ content }) => content));
  const merges = normal
    .toSorted((one, other) => (scores[other.id] ?? 0) - (scores[one.id] ?? 0))
    .flatMap(({ content }) =>
      Array.from({ length: content.length - 1 }, (_, at) => [
        content.slice(0, at + 1),
        content.slice(at + 1),
      ]),
    )
    .filter((pair) => pair.every((part) => known.has(part)));
  const replacing = (from: string, content: string): object => ({
    type: 'Replace',
    pattern: { String: from },
    content,
  });
  const hasPrefix = entry('add_space_prefix') !== false;
  const decoders = [replacing('▁', ' '), { type: 'ByteFallback' }, { type: 'Fuse' }];
  const unknown = tokens.find(({ type }) => type === tokenTypes.unknown)?.content ?? null;
  return {
    normalizer: {
      type: 'Sequence',
      normalizers: [...(hasPrefix ? [{ type: 'Prepend', prepend: '▁' }] : []), replacing(' ', '▁')],
    },
    pre_tokenizer: null,
    decoder: {
      type: 'Sequence',
      decoders: hasPrefix
        ? [...decoders, { type: 'Strip', content: ' ', start: 1, stop: 0 }]
        : decoders,
    },
    addsBos: true,
    model: { merges, byte_fallback: true, fuse_unk: true, unk_token: unknown },
  };
}

function beginningWith({ id, content }: Pick<Token, 'id' | 'content'>): object {
  const text = (name: string): object => ({ Sequence: { id: name, type_id: 0 } });
  const single = [{ SpecialToken: { id: content, type_id: 0 } }, text('A')];
  const special_tokens = { [content]: { id: content, ids: [id], tokens: [content] } };
  return { type: 'TemplateProcessing', single, pair: [...single, text('B')], special_tokens };
}
