/**
 * What a fine-tuned language model is asked, during training and by `coordinator sample`, and its
 * tokens as text.
 */
import { type ChatFacts, type ChatFormat, chatFormatOf, readTokenizer } from '@lockstep/data';
import {
  LockstepError,
  maximumPrompt,
  type Recipe,
  type TextFormat,
  textGenerator,
  type TextRequest,
  type TextGenerationRequest,
} from '@lockstep/shared';

/**
 * The most tokens of a prompt and of an answer that are shown during training, which waits for
 * them.
 */
const longestShown = { prompt: 1024, answer: 48 };

export async function chatFormatOfRun(directory: string): Promise<ChatFormat> {
  return chatFormatOf(await readTokenizer(directory));
}

function endingsOf(
  { end, textEnd, stops }: ChatFormat,
  isChat: boolean,
): Pick<TextGenerationRequest, 'end' | 'stops'> {
  const token = (isChat ? end : textEnd) ?? stops[0];
  return token === undefined ? {} : { end: token, stops };
}

/**
 * The text of generated tokens, up to the end of the turn and without an incomplete last character.
 */
function textAfter(
  { tokenizer, stops }: ChatFormat,
  prompt: readonly number[],
  tokens: readonly number[],
): string {
  const end = tokens.findIndex((token) => stops.includes(token));
  const written = end < 0 ? tokens : tokens.slice(0, end);
  // Decoded together, since some tokenizers put a space before a token only if others precede it.
  const [before, all] = [
    tokenizer.decode(prompt.slice(-8)),
    tokenizer.decode([...prompt.slice(-8), ...written]),
  ];
  return (all.startsWith(before) ? all.slice(before.length) : tokenizer.decode(written)).replace(
    /\ufffd+$/,
    '',
  );
}

/**
 * An answer as a reader wants it: with the <think> that its prompt ends with, and without an empty
 * thought. While it may still turn out to be one, it is empty, so that what has been printed stays
 * true.
 */
export function shownAnswer(prompt: string, answer: string): string {
  const text = (/<think>\s*$/.exec(prompt)?.[0] ?? '') + answer;
  return '<think></think>'.startsWith(text.replaceAll(/\s/g, ''))
    ? ''
    : text.replace(/^\s*<think>\s*<\/think>\n*/, '');
}

function rowsOf(tokens: Float32Array, length: number): number[][] {
  return Array.from({ length: tokens.length / length }, (_, text) => [
    ...tokens.subarray(text * length, (text + 1) * length),
  ]);
}

/**
 * The likeliest answers to a few prompts of the data, beside those of the base model and of the
 * data. `count`: the texts to generate.
 */
export function comparedAnswers(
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
        textAfter(format, prompts[index]!, tokens).trim() + (isCut ? ' ...' : ''),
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
      ...endingsOf(format, isChat),
    },
    textOf: (tokens) => textAfter(format, prompts[0]!, tokens),
    texts(tokens) {
      const rows = rowsOf(tokens, length);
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
  { prompt, ...asked }: TextRequest,
  system: string | undefined,
): TextFormat {
  const { context, decode } = textGenerator(recipe)!;
  const { isChat } = decode!;
  if (isChat && prompt === '')
    throw new LockstepError(
      'usage',
      "The model answers messages: give one, as in --prompt 'Where is my parcel?'.",
    );
  const messages = [
    ...(system ? [{ role: 'system', content: system } as const] : []),
    { role: 'user', content: prompt } as const,
  ];
  const tokens = isChat
    ? format.tokenizer.encode(format.render({ messages }, true, '--prompt'))
    : [...format.textStart, ...format.tokenizer.encode(prompt)];
  if (tokens.length === 0) tokens.push(format.textEnd ?? 0);
  const most = Math.min(maximumPrompt, context - 1);
  if (tokens.length > most)
    throw new LockstepError(
      'usage',
      `--prompt has ${tokens.length} tokens, and at most ${most} are possible. Shorten it.`,
    );
  const length = Math.min(asked.length, context - tokens.length);
  const ending = format.tokenizer.decode(tokens.slice(-16));
  const textOf = (written: readonly number[]): string =>
    isChat
      ? shownAnswer(ending, textAfter(format, tokens, written).replace(/^ /, ''))
      : prompt + textAfter(format, tokens, written);
  return {
    writing: { ...asked, length, prompt: tokens, ...endingsOf(format, isChat) },
    textOf,
    texts: (all) => rowsOf(all, length).map(textOf),
  };
}
