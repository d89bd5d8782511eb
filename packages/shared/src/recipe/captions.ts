/**
 * Captions as tokens. Each word of the training captions is a class, named by it. Token 0 is no
 * word, and fills up short captions.
 */
import type { CaptionSpec } from './recipe.ts';

/** The most words that are read of a caption. Further ones are left out. */
export const mostWords = 32;
/** The number of captions that grids are drawn for, one for each row. */
export const exampleCount = 8;

/** Scripts without spaces between words. Each character counts as a word. */
const unspaced = String.raw`\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}\p{Script=Thai}\p{Script=Lao}\p{Script=Khmer}\p{Script=Myanmar}`;
const word = new RegExp(`[${unspaced}]|(?:(?![${unspaced}])[\\p{L}\\p{M}\\p{N}'])+`, 'gu');

export function wordsOf(text: string): string[] {
  const plain = text.normalize('NFKC').toLowerCase().replaceAll('’', "'");
  return (plain.match(word) ?? [])
    .map((each) => each.replaceAll(/^'+|'+$/g, ''))
    .filter((each) => each !== '');
}

/**
 * Converts the words of a caption to tokens, filled up with zeros. Leaves out words that the model
 * does not know.
 */
export function tokensOf(
  words: readonly string[],
  { shape: [length], names }: Pick<CaptionSpec, 'shape' | 'names'>,
): number[] {
  const tokens = words.map((each) => names.indexOf(each, 1)).filter((token) => token > 0);
  return Array.from({ length }, (_, index) => tokens[index] ?? 0);
}

export function captionOf(
  tokens: readonly number[],
  { names }: Pick<CaptionSpec, 'names'>,
): string {
  return tokens
    .filter((token) => token > 0)
    .map((token) => names[token])
    .join(' ');
}
