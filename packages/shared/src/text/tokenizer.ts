/** Text as tokens, and back. Runs in browsers too. */

/** The file of a tokenizer in Hugging Face's format: of a published model, a run or an export. */
export const tokenizerName = 'tokenizer.json';

export interface Tokenizer {
  /** Number of tokens: they are 0 to `vocabulary` - 1. */
  readonly vocabulary: number;
  /** The token after each text, which ends generated text. */
  readonly endOfText: number | undefined;
  encode(text: string): number[];
  /** Converts tokens to text. Incomplete characters become U+FFFD. */
  decode(tokens: Iterable<number>): string;
}

/**
 * The tokenizer whose tokens are the bytes of UTF-8. Byte 0 ends a text, since no text contains it.
 */
export const byteTokenizer: Tokenizer = {
  vocabulary: 256,
  endOfText: 0,
  encode: (text) => [...new TextEncoder().encode(text)],
  decode: (tokens) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(Uint8Array.from(tokens)),
};
