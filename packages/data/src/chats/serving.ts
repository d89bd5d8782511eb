/** The facts that other programs need to write prompts as training did. */
import type { KnownChats } from '../specs/chats.ts';
import type { TokenizerConfig } from '../text/tokenizer-config.ts';
import { type ChatFormat, templateNamed } from './chat-format.ts';
import type { Conversation } from './conversation.ts';
import { withReasoningPlaced } from './reasoning.ts';
import { type ThoughtTags, defaultTags } from './usual-names.ts';
import { callsAsTextInJinja, resultsAsTextInJinja, withCallsPlaced } from './tool-calls.ts';

export interface ServedChat {
  /** The model's template, which also writes tool calls if the run has learned them as text. */
  readonly template: string;
  /** Writes a chat up to the beginning of the answer. Throws `data-invalid`. */
  readonly render: (messages: Conversation['messages'], tools?: Conversation['tools']) => string;
  readonly callsTools: boolean;
  /**
   * The tags of the thought with which answers may begin. Undefined for a model that does not
   * think.
   */
  readonly thoughtTags: ThoughtTags | undefined;
}

/**
 * Undefined for a model without a chat template. `chats`: what the run knows of its
 * chats, if that may be published.
 */
export function servedChatOf(
  format: ChatFormat,
  config: TokenizerConfig,
  { hasCallsAsText = false, hasReasoningInTags = false }: KnownChats = {},
): ServedChat | undefined {
  const standard = templateNamed(config, 'default');
  const forTools = templateNamed(config, 'tool_use');
  if (!standard) return undefined;
  const own =
    forTools === undefined ? standard : `{% if tools %}${forTools}{% else %}${standard}{% endif %}`;
  const location = 'A chat for the export';
  const ignore = (): void => {};
  return {
    template: hasCallsAsText
      ? callsAsTextInJinja + (format.writesResults ? '' : resultsAsTextInJinja) + own
      : own,
    render(messages, tools) {
      const reasoned = messages.map((message) => withReasoningPlaced(format, message, ignore));
      return format.render(
        withCallsPlaced(format, { messages: reasoned, tools }, location, ignore),
        true,
        location,
      );
    },
    callsTools: hasCallsAsText || format.templateWords.has('tool_calls'),
    thoughtTags: format.reasoning?.tags ?? (hasReasoningInTags ? defaultTags : undefined),
  };
}
