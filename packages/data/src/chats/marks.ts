/**
 * Decides which answers of a chat are learned, and names the fields of messages that nobody reads.
 */
import type { ChatFormat } from './chat-format.ts';
import type { Conversation, Message } from './conversation.ts';
import { reasoningOf } from './reasoning.ts';
import type { Remark } from './remarks.ts';
import { learnMarks, reasoningFields, skipMarks } from './usual-names.ts';

/** Whether a message is an answer to be learned. A greeting that opens a chat answers nothing. */
export function isLearned(messages: readonly Message[], turn: number): boolean {
  return turn > 0 && messages[turn]!.role === 'assistant' && messages[turn]!.weight !== 0;
}

/** A mark as a number, with 1 for true. Tables have marks as text. NaN for anything else. */
function numberIn(mark: unknown): number {
  const text = String(mark).toLowerCase();
  return text === '' ? Number.NaN : Number({ true: 1, false: 0 }[text] ?? text);
}

/** Fields that say nothing about what is to be learned. */
const standardFields = new Set([
  'role',
  'content',
  'tool_calls',
  'tool_call_id',
  'id',
  'type',
  'status',
  'weight',
]);

/**
 * The conversation with the weight 0 on each answer that is marked as not to be learned, or is
 * blank.
 */
export function withMarks(
  format: ChatFormat,
  conversation: Conversation,
  remark: Remark,
): Conversation {
  const { templateWords } = format;
  const messages = conversation.messages.map((message, turn): Message => {
    const isAnswer = message.role === 'assistant';
    let isSkipped = false;
    for (const [name, value] of Object.entries(message)) {
      const weight = skipMarks.includes(name)
        ? 1 - numberIn(value)
        : learnMarks.includes(name)
          ? numberIn(value)
          : Number.NaN;
      // Only answers are learned, so a mark that asks to learn a question is not followed.
      const isMark = isAnswer ? !Number.isNaN(weight) : weight === 0;
      if (isAnswer && weight === 0 && value !== message.weight) remark('marked', name);
      if (isAnswer && weight === 0) isSkipped = true;
      else if (isAnswer && isMark && weight !== 1) remark('weighted', name);
      const isReasoning = isAnswer && reasoningFields.includes(name) && typeof value === 'string';
      const isRead =
        isMark ||
        isReasoning ||
        standardFields.has(name) ||
        templateWords.has(name) ||
        (name === 'name' && message.role === 'tool');
      if (!isRead && !/^(""|\[\]|\{\})$/.test(JSON.stringify(value))) remark('unread fields', name);
    }
    if (!isAnswer || isSkipped) return isSkipped ? { ...message, weight: 0 } : message;
    if (turn === 0) remark('greeting');
    const isBlank = message.tool_calls === undefined && reasoningOf(message).text.trim() === '';
    if (isBlank) remark('blank');
    return isBlank ? { ...message, weight: 0 } : message;
  });
  return { ...conversation, messages };
}
