/** How chats are read, as plain JSON. `infer-chats.ts` makes it, and `openChats` follows it. */
import { z } from 'zod';
import { textFormats } from './text.ts';

const names = z.array(z.string()).default([]);
const rule = z.boolean().default(false);

/**
 * The rules by which chats become tokens. A run stores its own and keeps them, so that better rules
 * change no run that has begun. A rule that a run has not stored is off.
 */
export const rulesSchema = z.object({
  /** Fields of an answer that hold its reasoning. */
  reasoningFields: names,
  /** Fields of a record that hold the reasoning for its last answer, in lower case. */
  reasoningColumns: names,
  /** The tags that open and close reasoning at the start of an answer. */
  reasoningTags: z.array(z.tuple([z.string(), z.string()])).default([]),
  /**
   * Fields of an answer that are 0 or false if it is not to be learned. `"weight": 0` always says
   * so.
   */
  learnMarks: names,
  /** Fields of an answer that are 1 or true if it is not to be learned. */
  skipMarks: names,
  /** Whether numbers keep their digits, instead of passing through JavaScript's numbers. */
  keepsNumbers: rule,
  /** Whether templates strip, compare and print as in Python: see `compileTemplate`. */
  rendersAsPython: rule,
  /**
   * Whether the forms of providers, of tables and of other trainers are translated: see
   * `canonicalRecord`.
   */
  translatesForms: rule,
  skipsBlankAnswers: rule,
  /**
   * Whether a text that the chat template has written already is learned as a chat, and no text
   * begins or ends twice.
   */
  readsFormattedText: rule,
  /**
   * Whether `textEnd` must be a special token, and what a template writes after the last turn of a
   * chat is no part of an answer.
   */
  findsEndings: rule,
  /**
   * Whether the results of tools are written as the user's messages, if the template has no role
   * for them.
   */
  writesResultsAsText: rule,
  /**
   * Whether `chosen` comes before any chat beside it, and a list of rejected answers gives a pair
   * for each.
   */
  prefersChosen: rule,
  /** Whether a text that is in two fields, such as `prompt` and `question`, is read once. */
  readsPromptOnce: rule,
  /** Whether `--fields` keeps a record's system prompt, history and tools. */
  keepsContext: rule,
  /** Whether a whole chat with the label false is left out, as such a completion always is. */
  skipsDisliked: rule,
});

export type ChatRules = Readonly<z.infer<typeof rulesSchema>>;

/** What `sample` and exports need to write prompts as training did. */
const knownChats = z.object({
  /** The system prompt that all training chats have, which the model expects. */
  system: z.string().optional(),
  /** Whether tool calls are learned as text, since the template would drop them. */
  hasCallsAsText: z.boolean().optional(),
  /** Whether reasoning is learned between tags that the template does not know. */
  hasReasoningInTags: z.boolean().optional(),
});

export const chatsSpecSchema = textFormats.extend({
  kind: z.literal('chats'),
  rules: rulesSchema,
  /** Whether each record is read as a chosen answer with its rejected ones. */
  hasPairs: z.boolean(),
  /** The tokens and the targets in a row. `predictsAll`: every token has a target. */
  rows: z.object({ length: z.int().min(1), predictions: z.int().min(1), predictsAll: z.boolean() }),
  /** What is held out together, as a value of `--group-by`: `prompt`, a field, or `none`. */
  groupBy: z.string(),
  /** Whether chats share prompts, but are no groups since there would be too few. */
  hasFewPrompts: z.literal(true).optional(),
  ...knownChats.shape,
});

export type KnownChats = z.infer<typeof knownChats>;
export type ChatsSpec = z.infer<typeof chatsSpecSchema>;
