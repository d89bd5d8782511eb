/** The names under which chats have their reasoning, and mark what is not to be learned. */

/** The tags that open and close a thought. */
export type ThoughtTags = readonly [start: string, end: string];
export const defaultTags: ThoughtTags = ['<think>', '</think>'];

/** Fields of an answer that hold its reasoning. */
export const reasoningFields: readonly string[] = [
  'reasoning_content',
  'reasoning',
  'thinking',
  'thought',
  'reasoning_text',
  'think',
];

/** Fields of a record that hold the reasoning for its last answer, in lower case. */
export const reasoningColumns: readonly string[] = [
  'reasoning_content',
  'reasoning',
  'thinking',
  'thought',
  'think',
  'cot',
  'complex_cot',
  'chain_of_thought',
];

/** The tags that open and close reasoning at the start of an answer. */
export const reasoningTags: readonly ThoughtTags[] = [
  defaultTags,
  ['<thinking>', '</thinking>'],
  ['<thought>', '</thought>'],
  ['[THINK]', '[/THINK]'],
  ['<|begin_of_thought|>', '<|end_of_thought|>'],
];

/** Fields of an answer that are 0 or false if it is not to be learned. */
export const learnMarks: readonly string[] = [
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
];

/** Fields of an answer that are 1 or true if it is not to be learned. */
export const skipMarks: readonly string[] = ['masked'];
