/**
 * Messages as they travel between processes. This is apart from `user-message.ts`, which exported
 * pages load, and they have no zod.
 */
import { z } from 'zod';
import { type MessagePart, printed, UserMessage } from './user-message.ts';

const optionName = z.string().max(64);
const messagePart = z.union([
  z.string().max(4000),
  z.object({ option: optionName }),
  z.object({ options: z.record(optionName, z.union([z.string().max(4000), z.number()])) }),
]);
export const messageParts = z.array(messagePart).max(100).readonly();

/** A message as plain data: its text for the command line, and its parts if it names options. */
export interface Reason {
  readonly reason: string;
  readonly parts?: readonly MessagePart[] | undefined;
}

export function toReason(message: UserMessage | string): Reason {
  const reason = printed(message);
  const hasOptions =
    message instanceof UserMessage && message.parts.some((part) => typeof part !== 'string');
  // Parts that are too long to travel are left out.
  return hasOptions && messageParts.safeParse(message.parts).success
    ? { reason, parts: message.parts }
    : { reason };
}

export function fromReason({ reason, parts }: Reason): UserMessage {
  return new UserMessage(parts ?? [reason]);
}
