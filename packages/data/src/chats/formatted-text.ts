/**
 * Finds the answers in a text that a chat template has written already, as many notebooks prepare
 * their data.
 */
import type { ChatFormat } from './chat-format.ts';
import type { Example } from './conversation.ts';
import type { Remark } from './remarks.ts';

/** A piece of a chat's text. */
export interface Piece {
  readonly text: string;
  readonly isAnswer: boolean;
}

/** Matches the beginning of a turn in the templates of well-known models. */
const turnOfOthers =
  /<\|im_start\|>|<\|start_header_id\|>|\[\/INST\]|<start_of_turn>|<\|assistant\|>|<｜Assistant｜>/;

/**
 * The text of a record, or of a prompt that ends where the template lets an answer begin, with its
 * completion.
 */
function wholeText(
  { beforeAnswer, special, end }: ChatFormat,
  example: Example,
): string | undefined {
  if ('text' in example) return example.text;
  const [prompt, completion, ...more] = example.messages;
  if (
    completion?.role !== 'assistant' ||
    completion.weight === 0 ||
    more.length > 0 ||
    !prompt!.content.includes(beforeAnswer!)
  )
    return undefined;
  const ending = special.get(end!)!;
  return (
    prompt!.content +
    completion.content +
    (completion.content.trimEnd().endsWith(ending) ? '' : ending)
  );
}

/**
 * The prompts and answers of a record that is written in the model's own template. Undefined for
 * other records.
 */
export function piecesOfFormatted(
  format: ChatFormat,
  example: Example,
  remark: Remark,
): Piece[] | undefined {
  const { beforeAnswer, firstText, special, stops } = format;
  const text = beforeAnswer === undefined ? undefined : wholeText(format, example);
  const pieces: Piece[] = [];
  let done = 0;
  while (text?.includes(beforeAnswer!, done) === true) {
    const start = text.indexOf(beforeAnswer!, done) + beforeAnswer!.length;
    const endings = stops
      .flatMap((token) => special.get(token) ?? [])
      .filter((ending) => text.includes(ending, start));
    if (endings.length === 0) break;
    const end = Math.min(...endings.map((ending) => text.indexOf(ending, start) + ending.length));
    // Notebooks take the first token off, since the tokenizer adds it again.
    const first = done === 0 && !text.startsWith(firstText) ? firstText : '';
    pieces.push(
      { text: first + text.slice(done, start), isAnswer: false },
      { text: text.slice(start, end), isAnswer: true },
    );
    done = end;
  }
  if (pieces.length > 0) remark('formatted');
  else if ('text' in example && format.end !== undefined && turnOfOthers.test(example.text))
    remark('other format');
  return pieces.length > 0 ? pieces : undefined;
}
