/** From a conversation to tokens, and which of them count: what the assistant says, and the token that ends its turn. */
import { refuseData } from '../common/refuse-data.ts';
import type { ChatFormat } from './chat-format.ts';
import type { Conversation, Message } from './conversation.ts';

export interface Sequence {
  readonly tokens: Int32Array;
  /** 1 for tokens that the model is to predict. The first token never counts, and the last always does. */
  readonly counts: Uint8Array;
}

/** What had to be done about a conversation, for the log. */
export type Remark = 'split' | 'tool calls as text' | 'tools left out' | 'special tokens';

/**
 * The sequences from which a conversation is learned. Masks follow from what the template adds for each answer, so no marker has to be
 * configured. It is one sequence, unless the template writes a turn otherwise once another follows, as Qwen 3 drops earlier reasoning: then
 * each answer is learned after the prompt that the model would get for it. Throws `data-invalid`.
 */
export function sequencesOf(format: ChatFormat, given: Conversation, place: string, remark: (kind: Remark) => void): Sequence[] {
  const { messages, tools } = writable(format, given, place, remark);
  const sequences: Sequence[] = [];
  let [text, tokens, counts] = ['', [] as number[], [] as number[]];
  const finish = (): void => {
    const end = counts.lastIndexOf(1) + 1;
    if (end > 0) sequences.push({ tokens: Int32Array.from(tokens.slice(0, end)), counts: Uint8Array.from(counts.slice(0, end)) });
    [text, tokens, counts] = ['', [], []];
  };
  const append = (piece: string, isAnswer: boolean): void => {
    const added = continuation(format, text, tokens, piece);
    const last = isAnswer ? added.findLastIndex((token) => format.special.has(token)) : -1;
    if (isAnswer && last < 0)
      refuseData(
        `${place}: the chat template ends the answer with no special token, so the model could not learn to stop. Add {{ eos_token }} there.`,
      );
    for (const [index, token] of added.entries()) {
      counts.push(index <= last && tokens.length > 0 ? 1 : 0);
      tokens.push(token);
    }
    text += piece;
  };
  for (const [turn, message] of messages.entries()) {
    if (!isLearned(messages, turn)) continue;
    const before = { messages: messages.slice(0, turn), tools };
    const prompt = format.render(before, true, place);
    if (!prompt.startsWith(text)) finish();
    append(prompt.slice(text.length), false);
    append(answerAfter(format, before, prompt, message, place), true);
  }
  finish();
  if (sequences.length > 1) remark('split');
  return sequences;
}

/** Whether a message is an answer to be learned. A greeting that opens a chat answers nothing. */
export function isLearned(messages: readonly Message[], turn: number): boolean {
  return turn > 0 && messages[turn]!.role === 'assistant' && messages[turn]!.weight !== 0;
}

/** What the template writes for an answer, after the prompt for it. */
function answerAfter({ render }: ChatFormat, before: Conversation, prompt: string, answer: Message, place: string): string {
  const whole = render({ ...before, messages: [...before.messages, answer] }, false, place);
  if (whole.startsWith(prompt)) return whole.slice(prompt.length);
  // Mistral's template puts the system prompt and the tools before the last question alone, and drops them once it is answered.
  const question = { role: 'user', content: 'question' } as const;
  const [short, answered] = [render({ messages: [question] }, true, place), render({ messages: [question, answer] }, false, place)];
  if (answered.startsWith(short)) return answered.slice(short.length);
  return refuseData(
    `${place}: the chat template begins answers with ${JSON.stringify(short.slice(-40))} when it asks for one, and otherwise when it writes one, so the model would learn what it is never asked. Put a template that agrees with itself beside the tokenizer, as chat_template.jinja.`,
  );
}

/**
 * The tokens of a piece of text that follows others. Prompt and answer never share a token, since a model that is used gets its prompt
 * alone. The piece is encoded behind the text since the last special token: by itself, SentencePiece would put a space before it.
 */
function continuation({ tokenizer, special }: ChatFormat, text: string, tokens: readonly number[], piece: string): number[] {
  const mark = tokens.findLast((token) => special.has(token));
  const tail = mark === undefined ? text : text.slice(text.lastIndexOf(special.get(mark)!));
  const [before, together] = [tokenizer.encode(tail), tokenizer.encode(tail + piece)];
  return before.every((token, index) => together[index] === token) ? together.slice(before.length) : tokenizer.encode(piece);
}

/** The conversation as this template can write it. Many leave tool calls out without a word, and the model would learn empty answers. */
function writable(
  { render, special }: ChatFormat,
  conversation: Conversation,
  place: string,
  remark: (kind: Remark) => void,
): Conversation {
  const { messages, tools } = conversation;
  const marks = [...special.values()];
  if (messages.some(({ content }) => /[<[]/.test(content) && marks.some((mark) => content.includes(mark)))) remark('special tokens');
  const callsTools = messages.some(({ tool_calls }) => tool_calls !== undefined);
  if (tools === undefined && !callsTools) return conversation;
  const asking = { messages: messages.slice(0, messages.findIndex(({ role }) => role === 'user') + 1), tools };
  if (tools !== undefined && render(asking, true, place) === render({ messages: asking.messages }, true, place)) remark('tools left out');
  const withoutCalls = messages.map((message) => {
    const { tool_calls: _, ...others } = message;
    return others;
  });
  const isSame = (): boolean => render(conversation, false, place) === render({ messages: withoutCalls, tools }, false, place);
  if (!callsTools || !isSame()) return conversation;
  remark('tool calls as text');
  const asText = ({ content, tool_calls = [] }: Message): string =>
    [content, ...tool_calls.map((call) => `<tool_call>\n${JSON.stringify(call.function)}\n</tool_call>`)].filter(Boolean).join('\n');
  return { messages: withoutCalls.map((message, index) => ({ ...message, content: asText(messages[index]!) })), tools };
}

/** A sequence as text, with the parts that count in brackets. Long parts are shortened in their middle. */
export function marked({ tokenizer }: ChatFormat, { tokens, counts }: Sequence): string {
  const parts: string[] = [];
  for (let start = 0; start < tokens.length && parts.length < 8;) {
    const next = counts.indexOf(1 - counts[start]!, start);
    const end = next < 0 ? tokens.length : next;
    const text = tokenizer.decode(tokens.subarray(start, end));
    const shown = (text.length > 400 ? `${text.slice(0, 250)} ... ${text.slice(-150)}` : text).replaceAll('\n', String.raw`\n`);
    parts.push(counts[start] === 1 ? `⟦${shown}⟧` : shown);
    start = end;
  }
  return parts.join('');
}
