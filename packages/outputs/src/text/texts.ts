/** Joins generated texts, and reads the tokenizer that decodes them. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseTokenizer } from '@lockstep/data/core';
import {
  byteTokenizer,
  decodeText,
  exists,
  onDisk,
  type Tokenizer,
  tokenizerName,
} from '@lockstep/shared';

export function joinTexts(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join('\n----------\n\n');
}

/**
 * Reads the tokenizer of a run; without a file, tokens are bytes. Throws `data-invalid` or `disk`.
 */
export async function readRunTokenizer(path: string): Promise<Tokenizer> {
  const file = join(path, tokenizerName);
  return (await exists(file))
    ? parseTokenizer(decodeText(await onDisk(file, () => readFile(file))), file)
    : byteTokenizer;
}
