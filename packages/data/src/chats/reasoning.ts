/**
 * Finds the reasoning of an answer, wherever the data has it, and puts it where the chat template
 * takes it.
 */
import type { ChatFormat } from './chat-format.ts';
import type { Message } from './conversation.ts';
import type { Remark } from './remarks.ts';
import { type ThoughtTags, defaultTags, reasoningFields, reasoningTags } from './usual-names.ts';

export const [thinkStart, thinkEnd] = defaultTags;

/**
 * The thought that some templates end their prompt with: an open one, so that the model thinks, or
 * an empty one, so that it does not.
 */
export const thoughtOfPrompt = /<think>\s*(<\/think>\s*)?$/;

/**
 * A thought as Qwen 3 and DeepSeek-R1 write it, or between a model's other tags, which Mistral's
 * follow without a line break.
 */
export function taggedThought(thought: string, [start, end]: ThoughtTags = defaultTags): string {
  return start === thinkStart ? `${start}\n${thought}\n${end}\n\n` : start + thought + end;
}

export interface AnswerWithReasoning {
  /** Empty if the answer has no reasoning. */
  readonly thought: string;
  /** The answer without its reasoning. */
  readonly text: string;
  /** The tag with which the reasoning begins, if it stands in the answer's content. */
  readonly tag?: string;
}

const withoutOuterBreaks = (text: string): string =>
  text.trim() === '' ? '' : text.replace(/^\n+/, '').trimEnd();

export function reasoningOf(message: Message): AnswerWithReasoning {
  const { content } = message;
  const inField = reasoningFields
    .map((name) => message[name])
    .find((value) => typeof value === 'string' && value.trim() !== '');
  const fromField = withoutOuterBreaks((inField as string | undefined) ?? '');
  for (const [tag, closing] of reasoningTags) {
    const end = content.indexOf(closing);
    if (end < 0) continue;
    const start = content.indexOf(tag);
    // A model whose prompt opens the thought writes the closing tag alone, on a line of its own.
    const isOpened =
      start < 0
        ? closing === thinkEnd && content[end - 1] === '\n'
        : content.slice(0, start).trim() === '';
    if (!isOpened) continue;
    const inTags = withoutOuterBreaks(content.slice(start < 0 ? 0 : start + tag.length, end));
    const thought = [...new Set([fromField, inTags])].filter(Boolean).join('\n\n');
    return {
      thought,
      text: content.slice(end + closing.length).replace(/^\s*\n|^ (?! )/, ''),
      ...(fromField === '' && { tag }),
    };
  }
  return { thought: fromField, text: content };
}

/** A message without its reasoning. */
export function withoutReasoning(message: Message): Message {
  const others = Object.entries(message).filter(([name]) => !reasoningFields.includes(name));
  return { ...(Object.fromEntries(others) as Message), content: reasoningOf(message).text };
}

/**
 * A message with its reasoning in the field that the template reads, or else between tags at the
 * start of its content.
 */
export function withReasoningPlaced(
  { reasoning }: ChatFormat,
  message: Message,
  remark: Remark,
): Message {
  if (message.role !== 'assistant') return message;
  const { thought, text, tag } = reasoningOf(message);
  if (reasoning === undefined && thought !== '' && (tag ?? thinkStart) === thinkStart)
    remark('reasoning in tags');
  // To a model that does not think, tags are text like any other.
  if (tag === undefined ? thought === '' : reasoning === undefined) return message;
  if (tag !== undefined && tag !== reasoning?.tags[0]) remark('reasoning retagged', tag);
  const bare = withoutReasoning(message);
  if (thought === '') return bare;
  return reasoning?.field === undefined
    ? { ...bare, content: taggedThought(thought, reasoning?.tags) + text }
    : { ...bare, [reasoning.field]: thought };
}
