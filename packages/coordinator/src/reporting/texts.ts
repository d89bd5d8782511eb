/** Texts that a run writes during training, and its tokenizer. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  byteTokenizer,
  decodeText,
  exists,
  onDisk,
  parseTokenizer,
  type TextRequest,
  type Tokenizer,
  tokenizerName,
  usualTexts,
} from '@lockstep/shared';

/** Number of texts that the model writes at a time during training. */
export const shownTexts = 3;

/** Length and sampling of the texts that the model writes during training, which waits for them. One token may have several bytes. */
export function shownRequest(tokenizer: Tokenizer): TextRequest {
  return { ...usualTexts, length: tokenizer === byteTokenizer ? 100 : 40 };
}

export function joinTexts(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join('\n----------\n\n');
}

/** Reads the tokenizer of a run; without a file, tokens are bytes. Throws `data-invalid` or `disk`. */
export async function tokenizerOfRun(path: string): Promise<Tokenizer> {
  const file = join(path, tokenizerName);
  return (await exists(file)) ? parseTokenizer(decodeText(await onDisk(file, () => readFile(file))), file) : byteTokenizer;
}
