/**
 * From a conversation to tokens, and which of them count: what the assistant says, and the token
 * that ends its turn.
 */
import { refuseData } from '../common/refuse-data.ts';
import { attempt, type ChatFormat } from './chat-format.ts';
import { checkAnswer, checkPrompt } from './check-learned.ts';
import type { Conversation, Message } from './conversation.ts';
import type { Piece } from './formatted-text.ts';
import { isLearned } from './marks.ts';
import {
  reasoningOf,
  taggedThought,
  thinkEnd,
  thinkStart,
  thoughtOfPrompt,
  withoutReasoning,
  withReasoningPlaced,
} from './reasoning.ts';
import type { Remark } from './remarks.ts';
import { withCallsPlaced } from './tool-calls.ts';

export interface Sequence {
  readonly tokens: Int32Array;
  /**
   * 1 for tokens that the model is to predict. The first token never counts, and the last always
   * does.
   */
  readonly counts: Uint8Array;
  /**
   * For the chosen answer of a pair: the same prompt with the rejected one. They stand in one row.
   */
  readonly rejected?: Sequence;
  /** Whether the chat has further answers, which no row could hold. */
  readonly hasMore?: true;
}

/** So many answers of a chat are read in any case, so that messages have the length of usual chats. */
const leastAnswers = 32;

/**
 * The sequences from which a conversation is learned. Masks follow from what the template adds for
 * each answer, so no marker has to be configured. It is one sequence, unless the template writes a
 * turn otherwise once another follows, as Qwen 3 drops earlier reasoning: then each answer is
 * learned after the prompt that the model would get for it. The template writes the whole
 * chat again for each answer, so a long chat is read only until its prompts exceed `rowLength`.
 * Throws `data-invalid`.
 */
export function sequencesOf(
  format: ChatFormat,
  original: Conversation,
  location: string,
  remark: Remark,
  rowLength = Infinity,
): Sequence[] {
  const marks = [...format.special.values()].filter(
    (mark) => !format.reasoning?.tags.includes(mark),
  );
  if (
    original.messages.some(
      ({ content }) => /[<[]/.test(content) && marks.some((mark) => content.includes(mark)),
    )
  )
    remark('special tokens');
  const reasoned = original.messages.map((message) => withReasoningPlaced(format, message, remark));
  const { messages, tools } = withCallsPlaced(
    format,
    { ...original, messages: reasoned },
    location,
    remark,
  );
  const writers: Writer[] = [];
  // Several results of tools may have become one message, so turns have other numbers than in the
  // file.
  const inFile = original.messages.filter((_, turn) => isLearned(original.messages, turn));
  const lastQuestion = messages.findLastIndex(({ role }) => role === 'user');
  let answers = 0;
  let isBeyondRow = false;
  let hasMore = false;
  for (const [turn, message] of messages.entries()) {
    if (!isLearned(messages, turn)) continue;
    hasMore = isBeyondRow && answers >= leastAnswers;
    if (hasMore) break;
    const before = { messages: messages.slice(0, turn), tools };
    const { prompt, answer } = writtenTurn(format, before, message, location);
    if (writers.length === 0 || !prompt.startsWith(writers.at(-1)!.text()))
      writers.push(createWriter(format, location));
    const writer = writers.at(-1)!;
    writer.append({ text: prompt.slice(writer.text().length), isAnswer: false });
    // A later question may shorten the prompt, if the template then drops the reasoning before it.
    isBeyondRow =
      writer.length() > rowLength && (lastQuestion < turn || messages[turn - 1]!.role === 'user');
    const learned = writer.append({ text: answer, isAnswer: true });
    if (/^\s*(<think>\s*)?<\/think>/.test(answer)) remark('empty thoughts');
    checkPrompt(before.messages, prompt, remark);
    checkAnswer(
      format,
      inFile[answers]!,
      message.tool_calls?.map(({ id }) => id) ?? [],
      learned,
      remark,
    );
    answers += 1;
  }
  if (writers.length > 1) remark('split');
  const sequences = writers.flatMap((writer) => writer.sequence() ?? []);
  return hasMore ? [...sequences.slice(0, -1), { ...sequences.at(-1)!, hasMore }] : sequences;
}

/** The sequence of a chat that is text already. */
export function sequencesOfPieces(
  format: ChatFormat,
  pieces: readonly Piece[],
  location: string,
): Sequence[] {
  const writer = createWriter(format, location);
  for (const piece of pieces) writer.append(piece);
  return [writer.sequence()!];
}

/** Makes a sequence of pieces of text. */
interface Writer {
  text(): string;
  /** The number of its tokens. */
  length(): number;
  /** Returns the tokens of the piece that count. */
  append(piece: Piece): number[];
  /** Undefined if no token counts. */
  sequence(): Sequence | undefined;
}

function createWriter(format: ChatFormat, location: string): Writer {
  const tokens: number[] = [];
  const counts: number[] = [];
  let written = '';
  return {
    text: () => written,
    length: () => tokens.length,
    append({ text, isAnswer }) {
      const added = continuation(format, written, tokens, text);
      const last = isAnswer ? added.findLastIndex((token) => format.special.has(token)) : -1;
      if (isAnswer && last < 0)
        refuseData(
          `${location}: the chat template does not end the answer with a special token, so the model could not learn to stop. Add {{ eos_token }} there.`,
        );
      added.forEach((token, index) => {
        counts.push(index <= last && tokens.length > 0 ? 1 : 0);
        tokens.push(token);
      });
      written += text;
      return added.slice(0, last + 1);
    },
    sequence() {
      const end = counts.lastIndexOf(1) + 1;
      return end === 0
        ? undefined
        : {
            tokens: new Int32Array(tokens.slice(0, end)),
            counts: new Uint8Array(counts.slice(0, end)),
          };
    },
  };
}

interface Turn {
  readonly prompt: string;
  readonly answer: string;
}

/**
 * The prompt for an answer, and what the model is to write after it. Reasoning that the template
 * cuts out is put back.
 */
function writtenTurn(
  format: ChatFormat,
  before: Conversation,
  message: Message,
  location: string,
): Turn {
  const asked = format.render(before, true, location);
  const { thought } = reasoningOf(message);
  const plain = answerAfter(format, before, asked, message, location);
  const hasThought = (answer: string): boolean => answer.includes(thought.trim());
  if (plain !== undefined && hasThought(plain)) return { prompt: asked, answer: plain };
  // The prompt may end with a thought that the template does not write before an answer, as that of
  // DeepSeek-R1 ends with <think>.
  const [opening = '', closing] = thoughtOfPrompt.exec(asked) ?? [];
  const bare = asked.slice(0, asked.length - opening.length);
  const text = answerAfter(format, before, bare, withoutReasoning(message), location)?.replace(
    /^\s*<think>\s*<\/think>\n*/,
    '',
  );
  if (text === undefined)
    refuseData(
      `${location}: the chat template begins answers with ${JSON.stringify(asked.slice(-40))} in the generation prompt, but differently in a finished chat, so training would not match inference. Put a consistent template beside the tokenizer, as chat_template.jinja.`,
    );
  if (opening.startsWith(thinkStart) && closing === undefined)
    return { prompt: asked, answer: `${thought}\n${thinkEnd}\n\n${text}` };
  return thought === ''
    ? { prompt: asked, answer: text }
    : { prompt: bare, answer: taggedThought(thought, format.reasoning?.tags) + text };
}

/**
 * Returns the text that the template writes for an answer after this prompt. Undefined if it begins
 * the answer otherwise than the prompt does.
 */
function answerAfter(
  format: ChatFormat,
  before: Conversation,
  prompt: string,
  answer: Message,
  location: string,
): string | undefined {
  const { render, chatEnding } = format;
  const unended = (conversation: Conversation): string => {
    const text = render(conversation, false, location);
    return text.endsWith(chatEnding) ? text.slice(0, text.length - chatEnding.length) : text;
  };
  const whole = unended({ ...before, messages: [...before.messages, answer] });
  if (whole.startsWith(prompt)) return whole.slice(prompt.length);
  // Mistral's template puts the system prompt and the tools before the last question alone, and
  // drops them once it is answered.
  const question = { role: 'user', content: 'question' } as const;
  const asked = render({ messages: [question] }, true, location);
  const short = thoughtOfPrompt.test(prompt) ? asked : asked.replace(thoughtOfPrompt, '');
  const answered = attempt(() => unended({ messages: [question, answer] }));
  return answered?.startsWith(short) === true ? answered.slice(short.length) : undefined;
}

/**
 * The tokens of a piece of text that follows others. Prompt and answer never share a token, since a
 * model that is used gets its prompt alone. The piece is encoded behind the text since the last
 * special token: by itself, SentencePiece would put a space before it.
 */
function continuation(
  { tokenizer, special }: ChatFormat,
  text: string,
  tokens: readonly number[],
  piece: string,
): number[] {
  const mark = tokens.findLast((token) => special.has(token));
  const tail = mark === undefined ? text : text.slice(text.lastIndexOf(special.get(mark)!));
  const before = tokenizer.encode(tail);
  const together = tokenizer.encode(tail + piece);
  return before.every((token, index) => together[index] === token)
    ? together.slice(before.length)
    : tokenizer.encode(piece);
}

/**
 * A sequence as text, with the parts that count in brackets. Long parts are shortened in their
 * middle.
 */
export function marked({ tokenizer }: ChatFormat, { tokens, counts }: Sequence): string {
  const parts: string[] = [];
  for (let start = 0; start < tokens.length && parts.length < 8;) {
    const next = counts.indexOf(1 - counts[start]!, start);
    const end = next < 0 ? tokens.length : next;
    const text = tokenizer.decode(tokens.subarray(start, end));
    const shown = (
      text.length > 400 ? `${text.slice(0, 250)} ... ${text.slice(-150)}` : text
    ).replaceAll('\n', String.raw`\n`);
    parts.push(counts[start] === 1 ? `⟦${shown}⟧` : shown);
    start = end;
  }
  return parts.join('');
}
