/** The rules by which the chats of a new run become tokens. */
import type { ChatRules } from '../specs/chats.ts';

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
