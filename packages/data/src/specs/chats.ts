/** How chats are read, as plain JSON. `infer-chats.ts` makes it, and `openChats` follows it. */
import { z } from 'zod';
import { textFormats } from './text.ts';

/** What `sample` and exports need to write prompts as training did. */
export const knownChatsSchema = z.object({
  /** The system prompt that all training chats have, which the model expects. */
  system: z.string().optional(),
  /** Whether tool calls are learned as text, since the template would drop them. */
  hasCallsAsText: z.boolean().optional(),
  /** Whether reasoning is learned between tags that the template does not know. */
  hasReasoningInTags: z.boolean().optional(),
});

export const chatsSpecSchema = textFormats.extend({
  kind: z.literal('chats'),
  /** Whether each record is read as a chosen answer with its rejected ones. */
  hasPairs: z.boolean(),
  /** The tokens and the targets in a row. `predictsAll`: every token has a target. */
  rows: z.object({ length: z.int().min(1), predictions: z.int().min(1), predictsAll: z.boolean() }),
  /** What is held out together, as a value of `--group-by`: `prompt`, a field, or `none`. */
  groupBy: z.string(),
  /** Whether chats share prompts, but are no groups since there would be too few. */
  hasFewPrompts: z.literal(true).optional(),
  ...knownChatsSchema.shape,
});

export type KnownChats = z.infer<typeof knownChatsSchema>;
export type ChatsSpec = z.infer<typeof chatsSpecSchema>;
