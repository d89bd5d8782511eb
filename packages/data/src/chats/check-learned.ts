/**
 * Compares what the model learns with what the file holds. It knows nothing of how the tokens were
 * made: it reads them back, and looks for each text, thought, call and number of the answer in
 * them, and for words that are none of these.
 */
import type { ChatFormat } from './chat-format.ts';
import type { Message } from './conversation.ts';
import { isObject } from './exact-json.ts';
import { reasoningOf } from './reasoning.ts';
import type { Remark } from './remarks.ts';

/** Tokenizers may compose accents, which leaves a text the same. */
const composed = (text: string): string => text.normalize('NFC');
/** Tags are no words, but a template's markup. Nor is the n of an escaped line break. */
const wordsOf = (text: string): string[] =>
  text.replaceAll(/<[^\s<>=]+>|\[\/?[A-Z_]+\]|\\+[nrt]/g, ' ').match(/[\p{L}\p{N}_]+/gu) ?? [];

/**
 * The ways in which templates write a value: as it is, within a string of JSON, which may be ASCII,
 * and as Python prints it.
 */
function* spellingsOf(value: unknown): Generator<string> {
  const text = composed(String(value)).trim();
  yield text;
  // UTF-8 has no half of a surrogate pair, as is left where a text was cut within an emoji.
  yield text.replaceAll(/\p{Cs}/gu, '\uFFFD');
  const escaped = JSON.stringify(text).slice(1, -1);
  yield escaped;
  yield escaped.replaceAll(
    /[^ -~]/g,
    (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  if (typeof value !== 'string') yield { true: 'True', false: 'False', null: 'None' }[text] ?? text;
}

/**
 * The spelling of a value that a text has. A number must stand there whole: 20 is not in 120 or in
 * 20.5.
 */
function spellingIn(text: string, value: unknown): string | undefined {
  const numbers =
    typeof value === 'string' || !/^-?\d/.test(String(value))
      ? undefined
      : text.match(/-?\d+(\.\d+)?(e[+-]?\d+)?/gi);
  for (const spelling of spellingsOf(value))
    if ((numbers ?? text).includes(spelling)) return spelling;
  return undefined;
}

/** The names and values in the arguments of a call. */
function leavesOf(value: unknown): unknown[] {
  if (isObject(value))
    return Object.entries(value).flatMap(([name, each]) => [name, ...leavesOf(each)]);
  return Array.isArray(value) ? value.flatMap(leavesOf) : [value];
}

/**
 * `answer`: as the file has it. `ids`: those of its calls, as the template got them. `tokens`:
 * those that are learned for it.
 */
export function checkAnswer(
  format: ChatFormat,
  answer: Message,
  ids: readonly unknown[],
  tokens: readonly number[],
  remark: Remark,
): void {
  const { tokenizer, special, templateWords } = format;
  // After another token, since some tokenizers drop a space at the start of a text. The last token
  // ends the turn.
  const learned = composed(
    tokenizer
      .decode([tokens.at(-1)!, ...tokens.slice(0, -1)])
      .slice(special.get(tokens.at(-1)!)!.length),
  );
  const { thought, text } = reasoningOf(answer);
  const calls = (answer.tool_calls ?? []).flatMap(({ function: call }) => [
    call.name,
    ...leavesOf(call.arguments),
  ]);
  const parts = [
    [thought, 'reasoning lost'] as const,
    [text, calls.length > 0 ? 'text beside calls lost' : 'text lost'] as const,
    ...calls.map((leaf) => [leaf, 'call lost'] as const),
  ];
  /** For each word, how often it is learned without being in the file. */
  const surplus = new Map<string, number>();
  const count = (piece: string, step: number): void => {
    for (const word of wordsOf(piece)) surplus.set(word, (surplus.get(word) ?? 0) + step);
  };
  count(learned, 1);
  let isWhole = true;
  for (const [value, loss] of parts) {
    const spelling = spellingIn(learned, value);
    if (spelling === undefined) remark(loss);
    else count(spelling, -1);
    isWhole &&= spelling !== undefined;
  }
  if (!isWhole) return;
  // One space before an answer is a habit of older files, and no indentation.
  const indented = /^(?: {2}|\t)[ \t]*\S/.exec(text.replace(/^\s*\n/, ''))?.[0];
  if (indented !== undefined && !learned.includes(composed(indented))) remark('indentation lost');
  for (const id of ids) count(String(id), -1);
  // Calls have a syntax, whose words come from the template.
  const isSyntax = (word: string): boolean =>
    calls.length > 0 && (templateWords.has(word) || word === 'name' || word === 'arguments');
  for (const [word, times] of surplus)
    if (times > 0 && !isSyntax(word))
      remark('text added', templateWords.has(word) ? word : undefined);
}

/**
 * `messages`: those before an answer. The system prompt, and all since the answer before, must be
 * in its prompt.
 */
export function checkPrompt(messages: readonly Message[], prompt: string, remark: Remark): void {
  const since = messages.findLastIndex(({ role }) => role === 'assistant');
  const text = composed(prompt);
  for (const [turn, { role, content }] of messages.entries())
    if ((turn > since || role === 'system') && spellingIn(text, content) === undefined)
      remark('prompt lost', role);
}
