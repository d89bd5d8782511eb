/**
 * Makes the prompts for a fine-tuned language model, during training and in `coordinator sample`,
 * and decodes its answers.
 */
import { type ChatFormat, chatFormatOf } from '@lockstep/data/chats';
import { type ChatFacts, readTokenizer } from '@lockstep/data/core';
import {
  LockstepError,
  maximumPrompt,
  msg,
  option,
  type Recipe,
  type TextFormat,
  type TextGenerationRequest,
  textGenerator,
  type TextRequest,
} from '@lockstep/shared';

/**
 * The most tokens of a prompt and of an answer that are shown during training, which waits for
 * them.
 */
const longestShown = { prompt: 1024, answer: 48 };

export async function readChatFormat(directory: string): Promise<ChatFormat> {
  return chatFormatOf(await readTokenizer(directory));
}

function stopTokens(
  { end, textEnd, stops }: ChatFormat,
  isChat: boolean,
): Pick<TextGenerationRequest, 'end' | 'stops'> {
  const token = (isChat ? end : textEnd) ?? stops[0];
  return token === undefined ? {} : { end: token, stops };
}

/** Decodes generated tokens up to the end of the turn, without an incomplete last character. */
function decodeContinuation(
  { tokenizer, stops }: ChatFormat,
  prompt: readonly number[],
  tokens: readonly number[],
): string {
  const end = tokens.findIndex((token) => stops.includes(token));
  const written = end < 0 ? tokens : tokens.slice(0, end);
  // The prompt's end is decoded too: some tokenizers put a space before a token only after others.
  const before = tokenizer.decode(prompt.slice(-8));
  const all = tokenizer.decode([...prompt.slice(-8), ...written]);
  return (all.startsWith(before) ? all.slice(before.length) : tokenizer.decode(written)).replace(
    /\ufffd+$/,
    '',
  );
}

/**
 * Formats an answer for display: adds the <think> that its prompt ends with, and drops an empty
 * thought. While a streamed answer may still become an empty thought, this returns nothing, since
 * printed text cannot be taken back.
 */
export function displayAnswer(prompt: string, answer: string): string {
  const text = (/<think>\s*$/.exec(prompt)?.[0] ?? '') + answer;
  return '<think></think>'.startsWith(text.replaceAll(/\s/g, ''))
    ? ''
    : text.replace(/^\s*<think>\s*<\/think>\n*/, '');
}

function splitTokens(tokens: Float32Array, length: number): number[][] {
  return Array.from({ length: tokens.length / length }, (_, text) => [
    ...tokens.subarray(text * length, (text + 1) * length),
  ]);
}

/**
 * Asks for greedy answers to a few prompts of the data, and lays them out beside those of the base
 * model and of the data. `count` is the number of texts to generate.
 */
export function compareAnswers(
  recipe: Recipe,
  format: ChatFormat,
  { prompts: examples }: ChatFacts,
): TextFormat & { readonly count: number } {
  const { isChat } = textGenerator(recipe)!.decode!;
  const prompts = examples.map(({ prompt }) => prompt.slice(-longestShown.prompt));
  const length = Math.min(
    longestShown.answer,
    Math.max(...examples.map(({ answer }) => answer.length)) + 16,
  );
  const compared = (index: number, trained: number[], base: number[]): string => {
    const { question, answer } = examples[index]!;
    const answers = { base, trained, data: answer.slice(0, length) };
    const lines = Object.entries(answers).map(([name, tokens]) => {
      const isCut = !tokens.some((token) => format.stops.includes(token));
      return [
        name,
        decodeContinuation(format, prompts[index]!, tokens).trim() + (isCut ? ' ...' : ''),
      ] as const;
    });
    return [['prompt', question] as const, ...lines]
      .map(([name, text]) => `${name}:`.padEnd(9) + text.replaceAll('\n', '\n'.padEnd(10)))
      .join('\n');
  };
  return {
    count: 2 * prompts.length,
    writing: {
      prompt: prompts[0]!,
      morePrompts: prompts.slice(1),
      length,
      temperature: 0,
      withBase: true,
      ...stopTokens(format, isChat),
    },
    textOf: (tokens) => decodeContinuation(format, prompts[0]!, tokens),
    texts(tokens) {
      const rows = splitTokens(tokens, length);
      return prompts.map((_, index) =>
        compared(index, rows[index]!, rows[prompts.length + index]!),
      );
    },
  };
}

/**
 * Asks a model for an answer, through its chat template; one that has learned plain text continues
 * the prompt. Throws `usage`.
 */
export function answerFormat(
  recipe: Recipe,
  format: ChatFormat,
  { prompt, ...sampling }: TextRequest,
  system: string | undefined,
): TextFormat {
  const { context, decode } = textGenerator(recipe)!;
  const { isChat } = decode!;
  if (isChat && prompt === '')
    throw new LockstepError(
      'usage',
      msg`A chat model needs a message: give one, as in ${option('prompt')} 'Where is my parcel?'.`,
    );
  const messages = [
    ...(system ? [{ role: 'system', content: system } as const] : []),
    { role: 'user', content: prompt } as const,
  ];
  const tokens = isChat
    ? format.tokenizer.encode(format.render({ messages }, true, 'The prompt'))
    : [...format.textStart, ...format.tokenizer.encode(prompt)];
  if (tokens.length === 0) tokens.push(format.textEnd ?? 0);
  const most = Math.min(maximumPrompt, context - 1);
  if (tokens.length > most)
    throw new LockstepError(
      'usage',
      msg`${option('prompt')} has ${tokens.length} tokens, and the limit is ${most}. Shorten the prompt.`,
    );
  const length = Math.min(sampling.length, context - tokens.length);
  const ending = format.tokenizer.decode(tokens.slice(-16));
  const textOf = (written: readonly number[]): string =>
    isChat
      ? displayAnswer(ending, decodeContinuation(format, tokens, written).replace(/^ /, ''))
      : prompt + decodeContinuation(format, tokens, written);
  return {
    writing: { ...sampling, length, prompt: tokens, ...stopTokens(format, isChat) },
    textOf,
    texts: (all) => splitTokens(all, length).map(textOf),
  };
}
