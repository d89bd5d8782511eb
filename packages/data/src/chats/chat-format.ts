/** How a model wants chats written: its chat template, and the tokens that begin a text and end a turn. */
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { decodeText, exists, type Tokenizer } from '@lockstep/shared';
import { refuseData, unreadable } from '../common/refuse-data.ts';
import { type StoredTokenizer, tokenizerOf } from '../text/stored-tokenizer.ts';
import type { Conversation } from './conversation.ts';

export const tokenizerConfigName = 'tokenizer_config.json';

type Token = string | { readonly content: string } | null | undefined;

export interface TokenizerConfig {
  readonly chat_template?: string | readonly { readonly name: string; readonly template: string }[] | null;
  readonly bos_token?: Token;
  readonly eos_token?: Token;
}

/** Reads the tokenizer_config.json beside a tokenizer, with the template of chat_template.jinja if there is one. Throws `data-invalid`. */
export async function readTokenizerConfig({ path }: Pick<StoredTokenizer, 'path'>): Promise<TokenizerConfig> {
  const read = async (name: string): Promise<string | undefined> => {
    const file = join(dirname(path), name);
    return (await exists(file))
      ? decodeText(await readFile(file).catch((cause: unknown) => unreadable(file, cause, '--init-from')))
      : undefined;
  };
  const [json = '{}', template] = [await read(tokenizerConfigName), await read('chat_template.jinja')];
  try {
    return { ...(JSON.parse(json) as object), ...(template === undefined ? {} : { chat_template: template }) };
  } catch (cause) {
    return refuseData(`${join(dirname(path), tokenizerConfigName)} is not JSON: ${(cause as Error).message}. Download it again.`, cause);
  }
}

export interface ChatFormat {
  readonly tokenizer: Tokenizer;
  /** The texts of the special tokens, by their ids. */
  readonly special: ReadonlyMap<number, string>;
  /** The tokens before a plain text. Templates write theirs themselves: adding these too would double the first token. */
  readonly textStart: readonly number[];
  readonly textEnd: number | undefined;
  /** The token that ends a turn of the assistant. Undefined without a template, or if it has none. */
  readonly end: number | undefined;
  /** All tokens at which generation stops. */
  readonly stops: readonly number[];
  /** Writes a conversation; with `asks`, followed by the beginning of an answer. Throws `data-invalid`, naming `place`. */
  render(conversation: Conversation, asks: boolean, place: string): string;
}

/** Reads the format from the files beside a tokenizer. Throws `data-invalid`. */
export async function chatFormatOf(stored: StoredTokenizer): Promise<ChatFormat> {
  const [tokenizer, config] = [await tokenizerOf(stored), await readTokenizerConfig(stored)];
  type Added = { readonly id: number; readonly content: string; readonly special?: boolean };
  const { added_tokens: added = [], post_processor: adding } = JSON.parse(stored.json) as {
    added_tokens?: Added[];
    post_processor?: unknown;
  };
  const [bos, eos] = [config.bos_token, config.eos_token].map((token) => (typeof token === 'string' ? token : token?.content));
  const special = new Map(added.filter((token) => token.special === true || token.content === eos).map(({ id, content }) => [id, content]));
  const idOf = (text: string | undefined): number | undefined => added.find(({ content }) => content === text)?.id;
  const render = await rendererOf(config, { bos_token: bos ?? '', eos_token: eos ?? '' }, dirname(stored.path));
  const probe: Conversation = {
    messages: [
      { role: 'user', content: 'question' },
      { role: 'assistant', content: 'the answer' },
    ],
  };
  const after = config.chat_template ? render(probe, false, 'A question with its answer').split('the answer').at(-1)! : '';
  const end = tokenizer.encode(after).find((token) => special.has(token));
  const isBosAdded = idOf(bos) !== undefined && JSON.stringify(adding ?? null).includes(JSON.stringify(bos));
  // Llama 3.1 ends tool calls with a token of their own.
  const stops = [end, idOf(eos), tokenizer.endOfText, idOf('<|eom_id|>')].filter((token) => token !== undefined);
  const textStart = isBosAdded ? [idOf(bos)!] : [];
  return { tokenizer, special, textStart, textEnd: tokenizer.endOfText ?? idOf(eos), end, stops: [...new Set(stops)], render };
}

/** Templates that write today's date get this one, which is the default of Llama 3.1's: the tokens of a run may not depend on the day. */
const fixedDate: Readonly<Record<string, string>> = { '%d': '26', '%m': '07', '%b': 'Jul', '%B': 'July', '%Y': '2024' };
const strftimeFixed = (format: string): string => format.replaceAll(/%\w/g, (code) => fixedDate[code] ?? '00');

async function rendererOf({ chat_template: given }: TokenizerConfig, tokens: object, folder: string): Promise<ChatFormat['render']> {
  const all = typeof given === 'string' ? [{ name: 'default', template: given }] : (given ?? []);
  const { Template } = await import('@huggingface/jinja');
  const parsed = (wanted: string): InstanceType<typeof Template> | undefined => {
    const source = all.find(({ name }) => name === wanted)?.template;
    try {
      return source ? new Template(source.replaceAll(/\bstrftime_now\b/g, 'strftime_fixed')) : undefined;
    } catch (cause) {
      return refuseData(
        `The chat template in ${folder} cannot be read: ${(cause as Error).message}. Put another there, as chat_template.jinja.`,
        cause,
      );
    }
  };
  const [usual, forTools] = [parsed('default'), parsed('tool_use')];
  return ({ messages, tools }, asks, place) => {
    if (usual === undefined)
      refuseData(
        `${place} is a chat, and the model in ${folder} has no chat template. Give --init-from a model for chats, whose name usually ends in -Instruct, or put a chat_template.jinja beside its tokenizer.json.`,
      );
    try {
      const variables = { messages, tools: tools ?? null, add_generation_prompt: asks, strftime_fixed: strftimeFixed, ...tokens };
      return ((tools && forTools) ?? usual).render(variables);
    } catch (cause) {
      return refuseData(
        `${place}: the model's chat template refuses it: ${(cause as Error).message.replace(/\.$/, '')}. Change the chat.`,
        cause,
      );
    }
  };
}
