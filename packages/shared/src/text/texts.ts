/**
 * Text generation: from a prompt to the request for a worker, and from the worker's tokens to text.
 * Runs in browsers too.
 */
import { LockstepError } from '../program/errors.ts';
import { type NumberSpec, type Recipe, textGenerator } from '../recipe/recipe.ts';
import { byteTokenizer, type Tokenizer } from './tokenizer.ts';

/** The most tokens of a prompt that are sent to a worker. */
export const maximumPrompt = 2 ** 13;

/** A request to a worker to generate text. */
export interface TextGenerationRequest {
  /** The tokens of the prompt, one at least. */
  readonly prompt: readonly number[];
  /** The most tokens to generate. */
  readonly length: number;
  /**
   * How random the text is: logits are divided by this number. With 0, the most likely token is
   * chosen.
   */
  readonly temperature: number;
  /** Each token is chosen among this many of the most likely ones. */
  readonly topK?: number;
  /** And among the fewest of those whose probabilities add up to this share. */
  readonly topP?: number;
  /** The token that ends a text. */
  readonly end?: number;
  /**
   * The fewest tokens to generate before `end` may be chosen. Not for recipes with
   * `generate.decode`.
   */
  readonly minLength?: number;
  /**
   * The rest is for recipes with `generate.decode`. Further prompts: the texts take `prompt` and
   * these in turn.
   */
  readonly morePrompts?: readonly (readonly number[])[];
  /** Other tokens that end a text. They are replaced by `end`. */
  readonly stops?: readonly number[];
  /** Whether the second half of the texts is by the base model, without what was trained. */
  readonly withBase?: boolean;
  /** Whether the worker sends each token of the first text as soon as it has it. */
  readonly streams?: boolean;
}

/** The prompt and the settings with which a user asks for generated text. */
export interface TextRequest
  extends
    Required<Pick<TextGenerationRequest, 'length' | 'temperature' | 'topK'>>,
    Pick<TextGenerationRequest, 'topP' | 'minLength'> {
  readonly prompt: string;
}

/**
 * Default settings of generated text, for `coordinator sample` and the page beside an exported
 * model.
 */
export const defaultSamplingOptions: TextRequest = {
  prompt: '',
  length: 200,
  temperature: 0.8,
  topK: 40,
};

/**
 * Matches incomplete characters: at the end, where a text is cut, and within it, if a model of
 * bytes has learned little.
 */
const incomplete = /\u200d?\ufffd*$|\ufffd/g;

export interface TextFormat {
  readonly writing: TextGenerationRequest;
  /** Returns the prompt, followed by the text of the generated tokens. */
  textOf(tokens: readonly number[]): string;
  /** Converts the tokens of several texts, [count, length], as `textOf` does for one. */
  texts(tokens: Float32Array): string[];
}

/**
 * Converts a user's request for text to one for a worker, and tokens to text. Throws `usage` if the
 * model lacks a token of the prompt.
 */
export function textFormat(
  recipe: Recipe,
  tokenizer: Tokenizer,
  { prompt, ...asked }: TextRequest,
): TextFormat {
  const { continues, context } = textGenerator(recipe)!;
  const { classes: vocabulary } = recipe.data![continues] as NumberSpec;
  const { endOfText: end } = tokenizer;
  // Published models begin a text after the end of another. A model of bytes may have seen one text
  // alone, so it begins a line.
  const first = tokenizer === byteTokenizer || end === undefined ? tokenizer.encode('\n') : [end];
  const start = prompt === '' ? first : tokenizer.encode(prompt);
  const unknown = start.find((token) => token >= vocabulary!);
  if (unknown !== undefined)
    throw new LockstepError(
      'usage',
      `The prompt has the token ${unknown} ('${tokenizer.decode([unknown])}'), but the recipe '${recipe.name}' has only the tokens 0 to ${vocabulary! - 1}. Change the prompt.`,
    );
  const decodedPrompt = tokenizer.decode(start);
  const textOf = (tokens: readonly number[]): string => {
    const written = tokens.includes(end!) ? tokens.slice(0, tokens.indexOf(end!)) : tokens;
    // Decoded together, since some tokenizers put a space before a token only if others precede it.
    const all = tokenizer.decode([...start, ...written]);
    const added = all.startsWith(decodedPrompt)
      ? all.slice(decodedPrompt.length)
      : tokenizer.decode(written);
    return prompt + added.replaceAll(incomplete, '');
  };
  return {
    writing: {
      ...asked,
      prompt: start.slice(-Math.min(context, maximumPrompt)),
      ...(end === undefined ? {} : { end }),
    },
    textOf,
    texts: (tokens) =>
      Array.from({ length: tokens.length / asked.length }, (_, text) =>
        textOf([...tokens.subarray(text * asked.length, (text + 1) * asked.length)]),
      ),
  };
}
