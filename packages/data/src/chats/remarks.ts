/**
 * Writes the log's remarks on chats that are not learned just as the file has them: what happens,
 * to how many, where first, and what to do.
 */
import { nameFirst } from '@lockstep/shared';
import type { Decision } from '../common/understanding.ts';

const otherTemplate = 'put a chat_template.jinja that writes it beside the tokenizer';

/** For each remark: whether it is a warning, what happens, and what to do. */
const sentences = {
  preference: [
    false,
    'Of pairs of answers, only `chosen` is learned, and `rejected` is not read',
    '--recipe dpo learns from both',
  ],
  'no pair': [
    true,
    'Pairs whose answers are equal, or whose prompts differ, are left out',
    'Give both chats one prompt and two answers',
  ],
  'no rejected': [true, 'Records without a rejected answer are left out'],
  'several rejected': [false, 'A list of rejected answers gives a pair for each'],
  'long pair': [
    true,
    'Pairs that differ in several turns are left out, since the chat template rewrites earlier turns',
    'Let them differ in the last answer alone',
  ],
  disliked: [true, 'Answers with the label false are left out'],
  marked: [false, 'Answers that are marked as not to be learned only serve as context'],
  weighted: [
    true,
    'Answers with another weight than 0 or 1 are learned like all others',
    'Repeat a chat to give it more weight',
  ],
  blank: [
    true,
    'Answers that are empty or missing are not learned',
    'Fill them in, or remove them',
  ],
  greeting: [false, 'An answer that opens a chat follows no prompt, and is not learned'],
  'no answer': [true, 'Chats in which the assistant gives no answer to be learned are left out'],
  'unread fields': [
    true,
    'Neither Lockstep nor the chat template reads some fields of messages',
    'Reasoning belongs into `reasoning_content`, and `"weight": 0` marks an answer that is not to be learned',
  ],
  split: [
    false,
    'The chat template rewrites earlier turns, so each answer is learned after a prompt of its own',
  ],
  'reasoning in tags': [
    false,
    'The chat template has no place for reasoning, so it is learned before its answer, as <think>...</think>',
  ],
  'reasoning retagged': [
    false,
    'Reasoning between other tags is learned between those of the chat template',
  ],
  'empty thoughts': [
    false,
    'Answers without reasoning are learned after an empty thought, which teaches the model to answer at once',
  ],
  'tool calls as text': [
    true,
    'The chat template has no place for tool calls, so they are learned as text, <tool_call>JSON</tool_call>',
  ],
  'results as text': [
    false,
    "The chat template has no role for tools, so their results are the user's, as <tool_response>...</tool_response>",
  ],
  'call ids': [
    false,
    'The chat template refuses the ids of tool calls, so they get ids of nine letters and digits',
  ],
  'broken arguments': [
    true,
    'The arguments of tool calls are not a JSON object, and are learned as they are',
    'Correct the arguments, or remove the calls',
  ],
  'tools left out': [
    true,
    'The chat template has no place for the list of tools, so the model does not see it',
    'Describe them in the system prompt',
  ],
  'special tokens': [
    true,
    'Messages contain the names of special tokens, which are read as those tokens',
    'Remove them if the chat template writes them',
  ],
  formatted: [
    false,
    'Texts that the chat template has written already are learned as chats: only their answers count',
  ],
  'other format': [
    true,
    "Texts have the turns of a chat, but not as this model's chat template writes them, and are learned as they are",
    'Give the chats as `messages`',
  ],
  'text lost': [
    true,
    'The chat template or the tokenizer drops or changes the text of answers',
    `Change the text, or ${otherTemplate}`,
  ],
  'text beside calls lost': [
    true,
    'The chat template drops the text of answers that call a tool',
    `Remove it, or ${otherTemplate}`,
  ],
  'indentation lost': [
    true,
    'The chat template trims answers, so their first line loses its indentation',
    'Begin such answers with a line of text, such as ```',
  ],
  'reasoning lost': [
    true,
    'The chat template or the tokenizer drops or changes reasoning',
    `Change it, or ${otherTemplate}`,
  ],
  'call lost': [
    true,
    'The chat template drops or changes a part of tool calls',
    `Change the call, or ${otherTemplate}`,
  ],
  'prompt lost': [
    true,
    'The chat template leaves messages out of the prompt for an answer',
    `Move their text into a question, or ${otherTemplate}`,
  ],
  'text added': [
    true,
    'The chat template adds words to answers, which the model learns too',
    'If it should not, edit the template',
  ],
} as const satisfies Readonly<
  Record<string, readonly [isWarning: boolean, what: string, advice?: string]>
>;

export type RemarkKind = keyof typeof sentences;

/**
 * Notes that a remark applies to the record being read. `name`: a field, a role or a word of the
 * template, but never the data's text.
 */
export type Remark = (kind: RemarkKind, name?: string) => void;

/**
 * For each remark: the number of records that it applies to, the places of the first and the last,
 * and the names given with it.
 */
export type Remarks = Map<
  RemarkKind,
  { count: number; readonly first: string; last: string; readonly names: Set<string> }
>;

const mostNames = 100;

/** Adds to `remarks` what is said about the record at `location`. */
export function remarkOn(remarks: Remarks, location: string): Remark {
  return (kind, name) => {
    const entry = remarks.get(kind) ?? {
      count: 1,
      first: location,
      last: location,
      names: new Set(),
    };
    if (entry.last !== location) entry.count += 1;
    entry.last = location;
    if (name !== undefined && entry.names.size < mostNames) entry.names.add(name);
    remarks.set(kind, entry);
  };
}

/** The share of records above which a remark has a new run refused, since it would learn other answers. */
const toleratedShares: Partial<Record<RemarkKind, number>> = {
  'text lost': 0,
  'text beside calls lost': 0,
  'reasoning lost': 0,
  'call lost': 0,
  // Such a template trims the model's answers when they come back in a prompt too.
  'indentation lost': 0.5,
};

/** `records`: how many were read. */
export function decisionsOf(remarks: Remarks, records = Number.MAX_VALUE): Decision[] {
  return [...remarks].map(([kind, { count, first, names }]) => {
    const [isWarning, what, advice]: readonly [boolean, string, string?] = sentences[kind];
    const named = names.size === 0 ? '' : `: ${nameFirst([...names], 8)}`;
    const where = count === 1 ? first : `${count} records, first ${first}`;
    const summary = `${what}${named} (${where}).${advice === undefined ? '' : ` ${advice}.`}`;
    const isRefused = count > records * (toleratedShares[kind] ?? Infinity);
    return { topic: `chats: ${kind}`, summary, isWarning, ...(isRefused && { refusal: summary }) };
  });
}
