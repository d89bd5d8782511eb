/**
 * How a model wants chats written: its chat template, and the tokens that begin a text and end a
 * turn.
 */
import { dirname } from 'node:path';
import type { Tokenizer } from '@lockstep/shared';
import { refuseData } from '../common/refuse-data.ts';
import { type StoredTokenizer, tokenizerOf } from '../text/stored-tokenizer.ts';
import {
  readTokenizerConfig,
  type Templates,
  type TokenizerConfig,
} from '../text/tokenizer-config.ts';
import { textEndings } from '../text/tokenizer-file.ts';
import type { Conversation, Message } from './conversation.ts';
import { type CompiledTemplate, compileTemplate, TemplateLimitError } from './jinja.ts';
import { reasoningFields, reasoningTags, type ThoughtTags, defaultTags } from './usual-names.ts';

export interface ChatFormat {
  readonly tokenizer: Tokenizer;
  /** The texts of the special tokens, by their ids. */
  readonly special: ReadonlyMap<number, string>;
  /**
   * The tokens before a plain text. Templates write theirs themselves: adding these too would
   * double the first token.
   */
  readonly textStart: readonly number[];
  readonly textEnd: number | undefined;
  /**
   * The token that ends a turn of the assistant. Undefined without a template, or if it has none.
   */
  readonly end: number | undefined;
  /**
   * The text that the template writes after that token in the last turn, if it ends the chat with a
   * token of its own, as Phi's does. Else empty.
   */
  readonly chatEnding: string;
  /** All tokens at which generation stops. */
  readonly stops: readonly number[];
  /**
   * The ids of the tokens that were added to the tokenizer, and of those among them that the
   * template writes.
   */
  readonly added: readonly number[];
  readonly used: readonly number[];
  /** The words in the source of the template, among which are the fields that it reads. */
  readonly templateWords: ReadonlySet<string>;
  /**
   * The token that the template begins every chat with, as text; empty if it is not the tokenizer's
   * first token.
   */
  readonly firstText: string;
  /**
   * The text between a question and its answer. Undefined without a template, or if ordinary text
   * could contain it.
   */
  readonly beforeAnswer: string | undefined;
  /**
   * Undefined for a template that knows nothing of reasoning. `field`: where it takes it, if not
   * between `tags` in the content.
   */
  readonly reasoning:
    | { readonly field: string | undefined; readonly tags: ThoughtTags }
    | undefined;
  /** Whether the template has a role for the results of tools. */
  readonly writesResults: boolean;
  /**
   * Writes a conversation; with `asks`, followed by the beginning of an answer. Throws
   * `data-invalid`, naming `location`.
   */
  render(conversation: Conversation, asks: boolean, location: string): string;
}

interface AddedToken {
  readonly id: number;
  readonly content: string;
  readonly special?: boolean;
}

/** The tokens that a tokenizer has beside its words. */
interface SpecialTokens extends Pick<ChatFormat, 'special' | 'textStart' | 'textEnd'> {
  readonly added: readonly AddedToken[];
  readonly bos: string | undefined;
  readonly eos: string | undefined;
  /** The tokens that stop generation, whatever the template writes. */
  readonly stops: readonly number[];
}

function specialTokensOf(
  stored: StoredTokenizer,
  tokenizer: Tokenizer,
  config: TokenizerConfig,
): SpecialTokens {
  const { added_tokens: added = [], post_processor: adding } = JSON.parse(stored.json) as {
    added_tokens?: AddedToken[];
    post_processor?: unknown;
  };
  const [bos, eos] = [config.bos_token, config.eos_token].map((token) =>
    typeof token === 'string' ? token : token?.content,
  );
  const special = new Map(
    added
      .filter((token) => token.special === true || token.content === eos)
      .map(({ id, content }) => [id, content]),
  );
  const idOf = (text: string | undefined): number | undefined =>
    added.find(({ content }) => content === text)?.id;
  const isBosAdded =
    idOf(bos) !== undefined && JSON.stringify(adding ?? null).includes(JSON.stringify(bos));
  // To Gemma, </s> is a tag of HTML.
  const isOrdinary = tokenizer.endOfText !== undefined && !special.has(tokenizer.endOfText);
  const endOfText =
    (isOrdinary ? textEndings.map(idOf).find((id) => special.has(id!)) : undefined) ??
    tokenizer.endOfText;
  // Llama 3.1 ends tool calls with a token of their own.
  const stops = [idOf(eos), endOfText, idOf('<|eom_id|>')].filter((token) => token !== undefined);
  const textStart = isBosAdded ? [idOf(bos)!] : [];
  return { added, bos, eos, special, textStart, textEnd: endOfText ?? idOf(eos), stops };
}

/** Reads the format from the files beside a tokenizer. Throws `data-invalid`. */
export async function chatFormatOf(stored: StoredTokenizer): Promise<ChatFormat> {
  const tokenizer = await tokenizerOf(stored);
  const config = await readTokenizerConfig(stored);
  const { added, bos, eos, special, textStart, textEnd, stops } = specialTokensOf(
    stored,
    tokenizer,
    config,
  );

  const tokens = { bos_token: bos ?? '', eos_token: eos ?? '' };
  const render = await rendererOf(config, tokens, dirname(stored.path));
  const written = config.chat_template
    ? render({ messages: [question, answer] }, false, 'A question with its answer')
    : '';
  const after = written.split(answer.content).at(-1)!;
  const end = tokenizer.encode(after).find((token) => special.has(token));
  const afterEnd =
    end === undefined
      ? ''
      : after.slice(after.indexOf(special.get(end)!) + special.get(end)!.length);
  const between = written
    .split(question.content)
    .at(-1)!
    .split(answer.content)[0]!
    .replace(/<think>.*| $/s, '');
  const isMarked = end !== undefined && added.some(({ content }) => between.includes(content));
  const sources = templatesOf(config)
    .map(({ template }) => template)
    .join('\n');
  return {
    tokenizer,
    special,
    textStart,
    textEnd,
    end,
    chatEnding: afterEnd.trim() === eos ? afterEnd : '',
    stops: [...new Set(end === undefined ? stops : [end, ...stops])],
    added: added.map(({ id }) => id),
    used: added
      .filter(({ content }) => sources.includes(content) || written.includes(content))
      .map(({ id }) => id),
    templateWords: new Set(sources.replaceAll(/\\[nt]/g, ' ').match(/\w+/g)),
    firstText: bos && textStart.length > 0 && written.startsWith(bos) ? bos : '',
    beforeAnswer: isMarked ? between : undefined,
    reasoning: reasoningIn(render, sources),
    writesResults: /\btool_calls\b/.test(sources) || writesResults(render),
    render,
  };
}

const question: Message = { role: 'user', content: 'question' };
const answer: Message = { role: 'assistant', content: 'the answer' };

/** The text that a template writes. Undefined if it refuses the chat. */
export function attempt(write: () => string): string | undefined {
  try {
    return write();
  } catch {
    return undefined;
  }
}

function reasoningIn(render: ChatFormat['render'], source: string): ChatFormat['reasoning'] {
  const writes = (name: string): boolean =>
    attempt(() =>
      render({ messages: [question, { ...answer, [name]: 'the thought' }] }, false, ''),
    )?.includes('the thought') === true;
  const field = reasoningFields.find((name) => source.includes(name) && writes(name));
  const tags = [defaultTags, ...reasoningTags].find((pair) =>
    pair.some((tag) => source.includes(tag)),
  );
  return field !== undefined || tags !== undefined
    ? { field, tags: tags ?? defaultTags }
    : undefined;
}

function writesResults(render: ChatFormat['render']): boolean {
  const messages = [question, answer, { role: 'tool', content: 'the result' } as const];
  return attempt(() => render({ messages }, true, ''))?.includes('the result') === true;
}

function templatesOf({ chat_template: template }: TokenizerConfig): Templates {
  return typeof template === 'string'
    ? [{ name: 'default', template: template }]
    : (template ?? []);
}

export const templateNamed = (config: TokenizerConfig, wanted: string): string | undefined =>
  templatesOf(config).find(({ name }) => name === wanted)?.template;

async function rendererOf(
  config: TokenizerConfig,
  tokens: object,
  folder: string,
): Promise<ChatFormat['render']> {
  const jinja = await import('@huggingface/jinja');
  const compiled = (wanted: string): CompiledTemplate | undefined => {
    const source = templateNamed(config, wanted);
    try {
      return source ? compileTemplate(jinja, source) : undefined;
    } catch (cause) {
      return refuseData(
        `The chat template in ${folder} cannot be read: ${(cause as Error).message}. Put a valid template into that folder, as chat_template.jinja.`,
        cause,
      );
    }
  };
  const standard = compiled('default');
  const forTools = compiled('tool_use');
  return ({ messages, tools }, asks, location) => {
    if (standard === undefined)
      refuseData(
        `${location} is a chat, and the model in ${folder} has no chat template. Give --init-from a model for chats, whose name usually ends in -Instruct, or put a chat_template.jinja beside its tokenizer.json.`,
      );
    try {
      return ((tools && forTools) ?? standard)({
        messages,
        tools: tools ?? null,
        add_generation_prompt: asks,
        ...tokens,
      });
    } catch (cause) {
      if (cause instanceof TemplateLimitError)
        refuseData(
          `${location}: the chat template in ${folder} cannot write this chat: ${cause.message}. Put another template into that folder, as chat_template.jinja, or shorten the chat.`,
          cause,
        );
      return refuseData(
        `${location}: the model's chat template refuses this chat: ${(cause as Error).message.replace(/\.$/, '')}. Change the chat.`,
        cause,
      );
    }
  };
}
