/**
 * The rules by which chats become tokens. A run stores its own and keeps them, so that better rules
 * change no run that has begun.
 */
import { z } from 'zod';

const names = z.array(z.string()).default([]);
const rule = z.boolean().default(false);

/** A rule that a run has not stored is off. */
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

/** The tags that open and close a thought. */
export type ThoughtTags = readonly [start: string, end: string];
export const defaultTags: ThoughtTags = ['<think>', '</think>'];

export const newRules: ChatRules = {
  reasoningFields: [
    'reasoning_content',
    'reasoning',
    'thinking',
    'thought',
    'reasoning_text',
    'think',
  ],
  reasoningColumns: [
    'reasoning_content',
    'reasoning',
    'thinking',
    'thought',
    'think',
    'cot',
    'complex_cot',
    'chain_of_thought',
  ],
  reasoningTags: [
    [...defaultTags],
    ['<thinking>', '</thinking>'],
    ['<thought>', '</thought>'],
    ['[THINK]', '[/THINK]'],
    ['<|begin_of_thought|>', '<|end_of_thought|>'],
  ],
  learnMarks: [
    'weight',
    'loss',
    'loss_mask',
    'step_loss_mask',
    'loss_weight',
    'loss_scale',
    'train',
    'training',
    'trainable',
    'label',
  ],
  skipMarks: ['masked'],
  keepsNumbers: true,
  rendersAsPython: true,
  translatesForms: true,
  skipsBlankAnswers: true,
  readsFormattedText: true,
  findsEndings: true,
  writesResultsAsText: true,
  prefersChosen: true,
  readsPromptOnce: true,
  keepsContext: true,
  skipsDisliked: true,
};
