/**
 * A tokenizer.json as the metadata of a GGUF file, so that llama.cpp cuts texts into the same
 * tokens. Pure.
 */
import { tokenTypes, wordPatterns } from '../formats/gguf-vocabulary.ts';
import type { GgufMetadata } from './gguf-file.ts';

/** A normalizer or pre-tokenizer. */
interface Step {
  readonly type: string;
  readonly pattern?: { readonly Regex?: string };
  readonly individual_digits?: boolean;
  readonly use_regex?: boolean;
  readonly add_prefix_space?: boolean;
  readonly prepend_scheme?: string;
  readonly pretokenizers?: readonly Step[];
  readonly normalizers?: readonly Step[];
}

export interface TokenizerJson {
  readonly added_tokens?: readonly {
    readonly id: number;
    readonly content: string;
    readonly special?: boolean;
    readonly rstrip?: boolean;
  }[];
  readonly normalizer?: Step | null;
  readonly pre_tokenizer?: Step | null;
  readonly model: {
    readonly type?: string;
    readonly vocab: Readonly<Record<string, number>>;
    readonly merges?: readonly (string | readonly string[])[];
    readonly byte_fallback?: boolean;
    readonly unk_token?: string | null;
  };
}

/**
 * GGUF holds no pre-tokenizer, only the name of one that is built into llama.cpp. These are known,
 * by their steps.
 */
const preTokenizers = new Map([
  ['ByteLevel words', 'gpt-2'],
  ['Digits singly, ByteLevel words', 'smollm'],
  ...Object.entries(wordPatterns).map(
    ([name, pattern]) => [`Split ${pattern}, ByteLevel`, name] as const,
  ),
]);

/**
 * Translates a tokenizer.json into the metadata of a GGUF file. `vocabSize`: the rows of the
 * model's embeddings, which may be more than there are tokens. `isForChats`: whether prompts begin
 * with a special token. `refuse` gets what llama.cpp cannot do.
 */
export function ggufTokenizer(
  json: TokenizerJson,
  vocabSize: number,
  isForChats: boolean,
  refuse: (what: string) => never,
): GgufMetadata {
  const { model, added_tokens: added = [] } = json;
  if (model.merges === undefined) refuse(`a tokenizer of the type ${model.type}`);
  const tokens = Array.from({ length: vocabSize }, (_, id) => `[PAD${id}]`);
  const types: number[] = tokens.map(() => tokenTypes.unused);
  const enter = (id: number, text: string, type: number): void => {
    if (id < vocabSize)
      [tokens[id], types[id]] = [
        text,
        text === model.unk_token && model.byte_fallback === true ? tokenTypes.unknown : type,
      ];
  };
  for (const [text, id] of Object.entries(model.vocab))
    enter(
      id,
      text,
      model.byte_fallback === true && /^<0x[0-9A-F]{2}>$/.test(text)
        ? tokenTypes.byte
        : tokenTypes.normal,
    );
  // Gemma lists runs of spaces among its added tokens. As such, llama.cpp would print their marks
  // instead of spaces.
  for (const { id, content, special } of added.filter((token) => !/^▁+$/.test(token.content)))
    enter(id, content, special === true ? tokenTypes.control : tokenTypes.userDefined);
  const merges = model.merges.map((pair) => (typeof pair === 'string' ? pair : pair.join(' ')));
  const steps = [json.normalizer, json.pre_tokenizer].flatMap(stepsOf);
  return {
    ...(model.byte_fallback === true
      ? sentencePiece(steps, tokens, merges, isForChats)
      : byteLevel(steps, merges, refuse)),
    'tokenizer.ggml.tokens': tokens,
    'tokenizer.ggml.token_type': { int32: types },
    'tokenizer.ggml.unknown_token_id': types.includes(tokenTypes.unknown)
      ? types.indexOf(tokenTypes.unknown)
      : undefined,
  };
}

/**
 * A model's `general.name`. Phi-3's tokenizer drops the white space after special tokens. GGUF has
 * no setting for that: llama.cpp does it if the name contains phi3, and then fails without Phi-3's
 * tokens.
 */
export function ggufName(name: string, { added_tokens: added = [] }: TokenizerJson): string {
  const hasTokens = ['<unk>', '<s>', '</s>', '<|endoftext|>'].every((token) =>
    added.some(({ content }) => content === token),
  );
  return hasTokens && added.some(({ rstrip }) => rstrip)
    ? `${name} (phi3)`
    : name.replaceAll(/(phi)-?3/gi, '$1 3');
}

function stepsOf(step: Step | null | undefined): Step[] {
  return step ? ((step.pretokenizers ?? step.normalizers)?.flatMap(stepsOf) ?? [step]) : [];
}

function byteLevel(
  steps: readonly Step[],
  merges: readonly string[],
  refuse: (what: string) => never,
): GgufMetadata {
  // llama.cpp does not normalize. Nearly all text is in the form NFC already.
  const described = steps
    .flatMap((step) => (step.type === 'NFC' ? [] : [describe(step)]))
    .join(', ');
  const name =
    preTokenizers.get(described) ?? refuse(`a tokenizer with these pre-tokenizers: ${described}`);
  return {
    'tokenizer.ggml.model': 'gpt2',
    'tokenizer.ggml.pre': name,
    'tokenizer.ggml.merges': merges,
  };
}

function describe({
  type,
  pattern,
  individual_digits: singly,
  use_regex: words = true,
  add_prefix_space: prefix,
}: Step): string {
  if (type === 'Split') return `Split ${pattern?.Regex}`;
  if (type === 'ByteLevel')
    return `ByteLevel${words ? ' words' : ''}${prefix === true ? ' after a space' : ''}`;
  return singly === true ? `${type} singly` : type;
}

/**
 * SentencePiece, as in Llama 2 and Mistral 7B, has no list of merges: it joins the neighbours whose
 * union has the highest score.
 */
function sentencePiece(
  steps: readonly Step[],
  tokens: readonly string[],
  merges: readonly string[],
  isForChats: boolean,
): GgufMetadata {
  const ranks = new Map(
    merges.map((pair, rank) => [pair.replace(' ', ''), rank] as const).toReversed(),
  );
  // llama.cpp puts a space before the text after each special token, or before none.
  const addsSpace = ({
    type,
    add_prefix_space: adds = true,
    prepend_scheme: scheme = adds ? 'always' : 'never',
  }: Step): boolean =>
    type === 'Prepend' ||
    (type === 'Metaspace' && (scheme === 'always' || (scheme === 'first' && !isForChats)));
  return {
    'tokenizer.ggml.model': 'llama',
    'tokenizer.ggml.scores': {
      float32: tokens.map((token) => -(ranks.get(token) ?? merges.length)),
    },
    'tokenizer.ggml.add_space_prefix': steps.some(addsSpace),
  };
}
