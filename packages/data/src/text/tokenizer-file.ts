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
  pre_tokenize_text(text: string): string[];
}

/**
 * The library makes an array of the UTF-8 of each word, to spell its bytes, and that takes half of
 * its time. The bytes of a word in ASCII are its characters.
 */
function speedUpBytes(splitter: PreTokenizer | null): void {
  splitter?.tokenizers?.forEach(speedUpBytes);
  const letters = splitter?.byte_encoder;
  if (!splitter || letters === undefined) return;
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
    const encode = (part: string, isWhole = false): number[] =>
      parsed.encode(part, { add_special_tokens: isWhole }).ids;
    // Some tokenizers add a token at the end of a whole text.
    const last = encode('a', true).at(-1);
    const added = last === encode('a').at(-1) ? undefined : last;
    return {
      vocabulary: parsed.model!.vocab.length,
      endOfText:
        textEndings.map((name) => parsed.token_to_id(name)).find((token) => token !== undefined) ??
        added,
      encode(part) {
        const tokens = encode(part);
        // Contrary to the types, this happens.
        if (tokens.includes(undefined as unknown as number))
          refuse('the tokenizer has no token for a word of the text, and no unknown token');
        return tokens;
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
