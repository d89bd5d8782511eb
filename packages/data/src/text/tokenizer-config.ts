/** The settings that a published model keeps beside its tokenizer. */
import { dirname, join } from 'node:path';
import { decodeSettings, exists, parseJson } from '@lockstep/shared';
import { readWhole } from '../common/data-file.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { StoredTokenizer } from './stored-tokenizer.ts';

export const tokenizerConfigName = 'tokenizer_config.json';

export type Token = string | { readonly content: string } | null | undefined;

export type Templates = readonly { readonly name: string; readonly template: string }[];

export interface TokenizerConfig {
  readonly chat_template?: string | Templates | null;
  readonly bos_token?: Token;
  readonly eos_token?: Token;
}

/**
 * Reads the tokenizer_config.json beside a tokenizer, with the template of chat_template.jinja if
 * there is one. Throws `data-invalid`.
 */
export async function readTokenizerConfig({
  path,
}: Pick<StoredTokenizer, 'path'>): Promise<TokenizerConfig> {
  const read = async (name: string): Promise<string | undefined> => {
    const file = join(dirname(path), name);
    return (await exists(file))
      ? decodeSettings(readWhole(file, '--init-from'), file, 'data-invalid')
      : undefined;
  };
  const json = (await read(tokenizerConfigName)) ?? '{}';
  const template = await read('chat_template.jinja');
  try {
    return {
      ...(parseJson(json) as object),
      ...(template === undefined ? {} : { chat_template: template }),
    };
  } catch (cause) {
    return refuseData(
      `${join(dirname(path), tokenizerConfigName)} is not JSON: ${(cause as Error).message}. Download it again.`,
      cause,
    );
  }
}
