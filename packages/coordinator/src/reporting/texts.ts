/** Texts that a run writes during training, and its tokenizer. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ChatFacts } from '@lockstep/data';
import {
  byteTokenizer,
  decodeText,
  exists,
  onDisk,
  parseTokenizer,
  type Recipe,
  textFormat,
  textGenerator,
  type TextRequest,
  type Tokenizer,
  tokenizerName,
  defaultSamplingOptions,
} from '@lockstep/shared';
import { chatFormatOfRun, comparedAnswers } from './answers.ts';

/** Number of texts that the model writes at a time during training. */
const shownTexts = 3;

/**
 * Length and sampling of the texts that the model writes during training, which waits for them. One
 * token may have several bytes.
 */
export function shownRequest(tokenizer: Tokenizer): TextRequest {
  return { ...defaultSamplingOptions, length: tokenizer === byteTokenizer ? 100 : 40 };
}

/**
 * What a model of text generates during training, and how many texts that takes. Undefined for
 * other recipes.
 */
export async function shownFormat(recipe: Recipe, chats: ChatFacts | undefined, directory: string) {
  const text = textGenerator(recipe);
  if (text === undefined) return undefined;
  if (text.decode !== undefined && chats !== undefined)
    return comparedAnswers(recipe, await chatFormatOfRun(directory), chats);
  const tokenizer = await tokenizerOfRun(directory);
  return { ...textFormat(recipe, tokenizer, shownRequest(tokenizer)), count: shownTexts };
}

export function joinTexts(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join('\n----------\n\n');
}

/**
 * Reads the tokenizer of a run; without a file, tokens are bytes. Throws `data-invalid` or `disk`.
 */
export async function tokenizerOfRun(path: string): Promise<Tokenizer> {
  const file = join(path, tokenizerName);
  return (await exists(file))
    ? parseTokenizer(decodeText(await onDisk(file, () => readFile(file))), file)
    : byteTokenizer;
}
