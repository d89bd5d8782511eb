/** Reads tokenizers in the format of Hugging Face, `tokenizer.json`. Runs in browsers too. */
import { LockstepError, parseJson, type Tokenizer } from '@lockstep/shared';

/** Names of the token that ends a text. The file does not say which one it is. */
export const textEndings = ['<|endoftext|>', '</s>', '<|end_of_text|>', '<eos>'];

/** Special tokens of GPT-2, RoBERTa and similar models. */
const special = [...textEndings, '<s>', '<pad>', '<unk>', '<mask>'];

/**
 * Converts GPT-2's older files, vocab.json and merges.txt, to tokenizer.json. Undefined if tokens
 * are not bytes, with 'Ġ' for a space.
 */
export function tokenizerOfParts(vocabulary: string, merges: string): string | undefined {
  let vocab: Readonly<Record<string, unknown>>;
  try {
    vocab = parseJson(vocabulary) as typeof vocab;
  } catch {
    return undefined;
  }
  if (typeof vocab !== 'object' || vocab === null || !Object.hasOwn(vocab, 'Ġ')) return undefined;
  const byteLevel = { type: 'ByteLevel', add_prefix_space: false, trim_offsets: true };
  const pairs = merges.split(/\r?\n/).filter((line) => line !== '' && !line.startsWith('#version'));
  return JSON.stringify({
    added_tokens: special.flatMap((content) =>
      Object.hasOwn(vocab, content) ? [{ id: vocab[content], content, special: true }] : [],
    ),
    normalizer: null,
    pre_tokenizer: byteLevel,
    post_processor: byteLevel,
    decoder: byteLevel,
    model: { type: 'BPE', vocab, merges: pairs },
  });
}

/** What is used of the library's pre-tokenizers: a sequence of them, or that of bytes. */
interface PreTokenizer {
  readonly tokenizers?: readonly (PreTokenizer | null)[];
  readonly byte_encoder?: Readonly<Record<number, string>>;
  readonly add_prefix_space: boolean;
  readonly use_regex: boolean;
  readonly pattern: RegExp;
  pre_tokenize(texts: string | string[], options: unknown): string[];
  pre_tokenize_text(text: string, options: unknown): string[];
}

/**
 * The library makes an array of the UTF-8 of each word, to spell its bytes, and that takes half of
 * its time. The bytes of a word in ASCII are its characters.
 */
function speedUpBytes(splitter: PreTokenizer | null): void {
  if (splitter === null) return;
  splitter.tokenizers?.forEach(speedUpBytes);
  splitter.pre_tokenize = (texts, options) =>
    typeof texts === 'string'
      ? splitter.pre_tokenize_text(texts, options)
      : joined(texts, (text) => splitter.pre_tokenize_text(text, options));
  const letters = splitter.byte_encoder;
  if (letters === undefined) return;
  const encoder = new TextEncoder();
  const spelled = (word: string): string => {
    let text = '';
    for (let at = 0; at < word.length; at += 1) {
      const code = word.charCodeAt(at);
      if (code > 127) return Array.from(encoder.encode(word), (byte) => letters[byte]).join('');
      text += letters[code]!;
    }
    return text;
  };
  splitter.pre_tokenize_text = (text) => {
    const spaced = splitter.add_prefix_space && !text.startsWith(' ') ? ` ${text}` : text;
    return (splitter.use_regex ? (spaced.match(splitter.pattern) ?? []) : [spaced]).map(spelled);
  };
}

/** What is used of the library's tokenizer. Its model turns the words of a section into tokens. */
interface Encoder {
  readonly model: {
    readonly fuse_unk: boolean;
    readonly tokens_to_ids: ReadonlyMap<string, number>;
    readonly unk_token_id: number | undefined;
    _call(words: string[]): unknown[];
  };
  readonly added_tokens_map: ReadonlyMap<string, { readonly id: number }>;
  tokenize(text: string): (string | TokenIds)[];
}

/** Undefined stands for a word without a token, if there is no unknown token either. */
type TokenIds = (number | undefined)[];

const keptWords = { count: 2 ** 14, length: 64 };

/**
 * The library copies each token through several lists, and looks it up in four maps. So its model
 * is made to return the ids of a section as one item, and the ids of a word are kept. After this,
 * the library's own `encode` is of no use.
 */
function speedUpWords(encoder: Encoder): (text: string) => TokenIds {
  const { model, added_tokens_map: added } = encoder;
  const tokensOf = model._call.bind(model) as (words: string[]) => string[];
  const idOf = (token: string): number | undefined =>
    added.get(token)?.id ?? model.tokens_to_ids.get(token) ?? model.unk_token_id;
  const kept = new Map<string, TokenIds>();
  const idsOfWord = (word: string): TokenIds => {
    let ids = kept.get(word);
    if (ids !== undefined) return ids;
    ids = tokensOf([word]).map(idOf);
    if (kept.size === keptWords.count) kept.clear();
    if (word.length <= keptWords.length) kept.set(word, ids);
    return ids;
  };
  // Unknown tokens may be fused across words.
  model._call = (words) => [model.fuse_unk ? tokensOf(words).map(idOf) : joined(words, idsOfWord)];
  return (text) =>
    joined(encoder.tokenize(text), (item) => (typeof item === 'string' ? [idOf(item)] : item));
}

/** As `flatMap`, which is several times as slow. */
function joined<Item, Part>(items: readonly Item[], partsOf: (item: Item) => Part[]): Part[] {
  const all: Part[] = [];
  for (const item of items) for (const part of partsOf(item)) all.push(part);
  return all;
}

/**
 * Creates the tokenizer of a tokenizer.json. Special tokens in a text (`<|endoftext|>`) are read as
 * such. Throws `data-invalid`.
 */
export async function parseTokenizer(text: string, path: string): Promise<Tokenizer> {
  const { Tokenizer: Parsed } = await import('@huggingface/tokenizers');
  const refuse = (cause: unknown): never => {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new LockstepError(
      'data-invalid',
      `${path}: this is not a readable tokenizer: ${reason}. Give a tokenizer.json as Hugging Face publishes it with a model.`,
      { cause },
    );
  };
  try {
    const stored = parseJson(text) as { readonly model?: { readonly unk_token?: string | null } };
    const parsed = new Parsed(stored, { unk_token: stored.model?.unk_token });
    speedUpBytes(parsed.pre_tokenizer as PreTokenizer | null);
    // Some tokenizers add a token at the end of a whole text.
    const last = parsed.encode('a').ids.at(-1);
    const encode = speedUpWords(parsed);
    const added = last === encode('a').at(-1) ? undefined : last;
    return {
      vocabulary: parsed.model!.vocab.length,
      endOfText:
        textEndings.map((name) => parsed.token_to_id(name)).find((token) => token !== undefined) ??
        added,
      encode(part) {
        const tokens = encode(part);
        if (tokens.includes(undefined))
          refuse('the tokenizer has no token for a word of the text, and no unknown token');
        return tokens as number[];
      },
      decode(tokens) {
        // A network may know more tokens than the tokenizer.
        const known = [...tokens].filter((token) => parsed.id_to_token(token) !== undefined);
        return known.length === 0
          ? ''
          : parsed.decode(known, { clean_up_tokenization_spaces: false });
      },
    };
  } catch (cause) {
    return refuse(cause);
  }
}
