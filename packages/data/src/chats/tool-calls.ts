/**
 * Gives tool calls the form in which a chat template writes them. Many leave them out without a
 * word, and the model would learn empty answers.
 */
import { sha256 } from '@lockstep/shared';
import { attempt, type ChatFormat } from './chat-format.ts';
import type { Conversation, Message } from './conversation.ts';
import { isObject, jsonText } from './exact-json.ts';
import type { Remark } from './remarks.ts';

/**
 * Mistral's templates take only ids of nine characters. A result without an id belongs to the
 * oldest call that has none yet.
 */
function withShortIds(messages: readonly Message[]): Message[] {
  const short = (id: unknown, otherwise: unknown): string =>
    typeof id === 'string' && /^[a-z\d]{9}$/i.test(id)
      ? id
      : sha256(jsonText(id ?? otherwise)).slice(0, 9);
  let open: string[] = [];
  return messages.map((message, turn) => {
    if (message.role === 'tool')
      return { ...message, tool_call_id: short(message['tool_call_id'] ?? open.shift(), turn) };
    const calls = message.tool_calls?.map((call, index) => ({
      ...call,
      id: short(call.id, [turn, index, call.function]),
    }));
    open = calls?.map(({ id }) => id) ?? [];
    return calls === undefined ? message : { ...message, tool_calls: calls };
  });
}

function withoutCalls(message: Message): Message {
  const { tool_calls: _, ...others } = message;
  return others;
}

function withCallsAsText(message: Message): Message {
  const calls = (message.tool_calls ?? []).map(
    (call) => `<tool_call>\n${jsonText(call.function)}\n</tool_call>`,
  );
  return {
    ...withoutCalls(message),
    content: [message.content, ...calls].filter(Boolean).join('\n'),
  };
}

/**
 * `withCallsAsText` for all messages, as the beginning of a template. llama.cpp finds out from it
 * how to recognise a call.
 */
export const callsAsTextInJinja = String.raw`{%- set with_calls = namespace(messages=[], text='') -%}
{%- for message in messages -%}
  {%- set with_calls.text = message.content or '' -%}
  {%- for call in message.tool_calls or [] -%}
    {%- set json = {'name': call.function.name, 'arguments': call.function.arguments} | tojson(separators=[',', ':']) -%}
    {%- set with_calls.text = with_calls.text + ('\n' if with_calls.text else '') + '<tool_call>\n' + json + '\n</tool_call>' -%}
  {%- endfor -%}
  {%- set with_calls.messages = with_calls.messages + [{'role': message.role, 'content': with_calls.text} if message.tool_calls else message] -%}
{%- endfor -%}
{%- set messages = with_calls.messages -%}`;

/**
 * The results that follow one another as one message of the user, as Qwen's template writes them.
 */
function withResultsAsText(messages: readonly Message[]): Message[] {
  const written: Message[] = [];
  for (const [turn, message] of messages.entries()) {
    const result = `<tool_response>\n${message.content}\n</tool_response>`;
    if (message.role !== 'tool') written.push(message);
    else
      written.push({
        role: 'user',
        content:
          messages[turn - 1]?.role === 'tool' ? `${written.pop()!.content}\n${result}` : result,
      });
  }
  return written;
}

/** `withResultsAsText`, as the beginning of a template. */
export const resultsAsTextInJinja = String.raw`{%- set with_results = namespace(messages=[], text='') -%}
{%- for message in messages -%}
  {%- if message.role != 'tool' -%}
    {%- set with_results.messages = with_results.messages + [message] -%}
  {%- else -%}
    {%- set with_results.text = with_results.text + ('\n' if with_results.text else '') + '<tool_response>\n' + message.content + '\n</tool_response>' -%}
    {%- if loop.last or messages[loop.index].role != 'tool' -%}
      {%- set with_results.messages = with_results.messages + [{'role': 'user', 'content': with_results.text}] -%}
      {%- set with_results.text = '' -%}
    {%- endif -%}
  {%- endif -%}
{%- endfor -%}
{%- set messages = with_results.messages -%}`;

/** The conversation as this template can write it. Throws `data-invalid`. */
export function withCallsPlaced(
  format: ChatFormat,
  original: Conversation,
  location: string,
  remark: Remark,
): Conversation {
  const { render, writesResults } = format;
  const lacksRole = !writesResults && original.messages.some(({ role }) => role === 'tool');
  if (lacksRole) remark('results as text');
  const conversation = lacksRole
    ? { ...original, messages: withResultsAsText(original.messages) }
    : original;
  const { messages, tools } = conversation;
  const asking = {
    messages: messages.slice(0, messages.findIndex(({ role }) => role === 'user') + 1),
    tools,
  };
  if (
    tools !== undefined &&
    render(asking, true, location) === render({ messages: asking.messages }, true, location)
  )
    remark('tools left out');
  const calls = messages.flatMap(({ tool_calls = [] }) => tool_calls);
  if (calls.length === 0) return conversation;
  if (calls.some((call) => !isObject(call.function.arguments))) remark('broken arguments');
  const written = (changed: readonly Message[]): string | undefined =>
    attempt(() => render({ messages: changed, tools }, false, location));
  const whole = written(messages);
  if (whole === undefined) {
    const renamed = withShortIds(messages);
    // If the template refuses this too, its reason is the one to mend.
    render({ messages: renamed, tools }, false, location);
    remark('call ids');
    return { messages: renamed, tools };
  }
  // A template that refuses the chat without its calls, since the roles no longer take turns, knows
  // calls.
  if (whole !== written(messages.map(withoutCalls))) return conversation;
  remark('tool calls as text');
  return { messages: messages.map(withCallsAsText), tools };
}
