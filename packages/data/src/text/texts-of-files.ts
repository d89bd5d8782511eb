/**
 * Reads the texts of files: one of a plain text, and one of each JSON object or table's row, as
 * data sets for fine-tuning have them.
 */
import { nameFirst, shellWord, unixAdvice } from '@lockstep/shared';
import { hasRecords, isTextTable } from '../common/file-kinds.ts';
import { refuseData } from '../common/refuse-data.ts';
import { readText } from '../common/text-reader.ts';
import { present } from '../common/wording.ts';
import { recordsOf } from '../rows/records.ts';
import type { TextFile } from '../specs/text.ts';

export type TextRecord = Readonly<Record<string, unknown>>;

/** The usual name of the text in JSON objects and tables. */
export const defaultTextField = 'text';

export interface TextSource {
  readonly files: readonly TextFile[];
  /** Name of the field or column that holds the text, in JSON objects and in tables. */
  readonly field: string;
}

/** Reads the texts of all files, each in pieces. Throws `data-invalid`. */
export async function* textsOf(
  source: TextSource,
): AsyncGenerator<AsyncIterable<string> | readonly string[]> {
  for (const file of source.files) {
    if (!hasRecords(file.path)) yield readText(file.path, file.encoding);
    // Byte 0 marks the end of a text, so texts must not contain it.
    else
      for await (const text of textsOfRecords(file, source.field))
        yield [text.replace(/\r\n?/g, '\n').replaceAll('\0', '')];
  }
}

const shownCharacters = 100;
/** The number of records in which fields that are not learned are looked for. */
const notedRecords = 100;

/**
 * Says how the first text of a file with several begins, and which fields of its first records are
 * not learned.
 */
export async function notesOnTexts(source: TextSource): Promise<string[]> {
  const file = source.files[0]!;
  const { path, column: field = source.field } = file;
  if (!hasRecords(path)) return [];
  const records: TextRecord[] = [];
  for await (const { value } of recordsOf(path, file))
    if (records.push(Object(value) as TextRecord) === notedRecords) break;
  const texts = records.map((record) => textOfRecord(record, field));
  const hasValue = (value: unknown): boolean =>
    value !== null && value !== '' && (!Array.isArray(value) || value.length > 0);
  // A field is read if its record gives another text without it.
  const isRead = (
    name: string,
    { [name]: value, ...others }: TextRecord,
    text: string | undefined,
  ): boolean => !hasValue(value) || textOfRecord(others, field) !== text;
  const unread = new Set(
    records.flatMap((record, index) =>
      Object.keys(record).filter((name) => !isRead(name, record, texts[index])),
    ),
  );
  const first = texts.find(Boolean);
  return present([
    first !== undefined &&
      `The first text begins: ${JSON.stringify(first.slice(0, shownCharacters))}`,
    unread.size > 0 &&
      `Fields that are not learned: ${nameFirst([...unread], 8)} (--fields tokens=NAME reads another${isTextTable(path) ? '; --target COLUMN predicts a column instead' : ''}).`,
    unread.has('history') &&
      'A model for chats, given with --init-from, learns the earlier turns in history too.',
  ]);
}

async function* textsOfRecords(file: TextFile, field: string): AsyncGenerator<string> {
  const { path, column = field } = file;
  for await (const { value, location } of recordsOf(path, file)) {
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      refuseData(`${location} is not a JSON object with a text, as in {"${field}": "..."}.`);
    const record = value as TextRecord;
    yield (
      textOfRecord(record, column) ??
        refuseData(`${location} has no text field '${field}'. ${recordAdvice(path, record, field)}`)
    );
  }
}

/**
 * Names of fields that hold a task in data for fine-tuning, in the order of the text, and names of
 * fields that hold its answer.
 */
const asking = ['system', 'instruction', 'prompt', 'question', 'query', 'context', 'input'];
const answering = ['output', 'response', 'completion', 'answer', 'reply'];
/** Names of fields that hold whole conversations. */
export const conversationNames = [
  'messages',
  'conversations',
  'conversation',
  'dialog',
  'dialogue',
];

/**
 * Finds the text in a JSON object or a table's row. Undefined if there is no such field; empty if
 * it has no value there.
 */
export function textOfRecord(record: TextRecord, field: string): string | undefined {
  const own = valueIn(record, field);
  if (own !== undefined) return own === null ? '' : textOf(own);
  if (field !== defaultTextField) return undefined;
  const valuesIn = (names: readonly string[]): unknown[] =>
    names.map((name) => valueIn(record, name)).filter((value) => value !== undefined);
  const [conversation] = valuesIn(conversationNames);
  if (conversation !== undefined) {
    const system = valueIn(record, 'system');
    const first =
      typeof system === 'string' && system !== '' ? [{ role: 'system', content: system }] : [];
    return textOf([...first, ...[conversation].flat()]);
  }
  const asked = valuesIn(asking);
  const answers = valuesIn(answering);
  // Of a pair of answers, the rejected one is never learned.
  if (answers.length === 0) answers.push(...valuesIn(['chosen']));
  // A chosen answer without any other field has the question in it.
  const isWhole = Object.keys(record).every((name) => name === 'chosen' || name === 'rejected');
  if (answers.length !== 1 || (asked.length === 0 && !isWhole)) return undefined;
  const parts = [...asked, ...answers]
    .filter((value) => value !== null && value !== '')
    .map(textOf);
  return parts.includes(undefined) ? undefined : (parts as string[]).reduce(joined, '');
}

/** Joins two texts, with a line break if there is no white space between them. */
function joined(before: string, after: string): string {
  return before + (before === '' || /\s$/.test(before) || /^\s/.test(after) ? '' : '\n') + after;
}

/** The value of an object's field. Ignores the case of letters, unless there is an exact name. */
function valueIn(record: TextRecord, name: string): unknown {
  if (Object.hasOwn(record, name)) return record[name];
  return Object.entries(record).find(([other]) => other.toLowerCase() === name.toLowerCase())?.[1];
}

/**
 * Turns the value of a field into text. Each turn of a conversation becomes a line such as 'user:
 * Hello'. Undefined for other values.
 */
export function textOf(value: unknown): string | undefined {
  if (typeof value === 'string') return value;
  if (!Array.isArray(value) || value.length === 0) return undefined;
  // Telegram cuts messages at links.
  if (value.some((part) => typeof part === 'string')) return contentText(value);
  const turns = value.map((turn: unknown) => {
    const {
      role,
      from,
      content,
      value: said,
      tool_calls: calls,
      function_call: call,
    } = (turn ?? {}) as TextRecord;
    const speaker = role ?? from;
    const text = contentText(content ?? said ?? callsText(calls ?? call));
    return typeof speaker === 'string' && text !== undefined ? `${speaker}: ${text}` : undefined;
  });
  return turns.includes(undefined) ? undefined : turns.join('\n');
}

/** The text of a turn that only calls tools. */
function callsText(calls: unknown): string | undefined {
  if (calls === undefined || calls === null) return undefined;
  return [calls]
    .flat()
    .map((call) => JSON.stringify((call as TextRecord | null)?.['function'] ?? call))
    .join('\n');
}

/**
 * The text of a turn in a conversation, whose content is text, or a list of parts with a text each.
 */
function contentText(content: unknown): string | undefined {
  if (typeof content === 'string') return content;
  if (!Array.isArray(content)) return undefined;
  const textIn = ({ text, type, value }: TextRecord): unknown =>
    text ?? (type === 'text' ? value : undefined);
  const parts = content.map((part: unknown) =>
    typeof part === 'string' ? part : textIn(Object(part) as TextRecord),
  );
  return parts.every((part) => typeof part === 'string') ? parts.join('') : undefined;
}

/** Says what to do about a JSON object without a text, as the end of a message. */
function recordAdvice(path: string, record: TextRecord, field: string): string {
  const texts = Object.keys(record).filter(
    (name) => typeof record[name] === 'string' && name !== 'rejected' && name !== 'tools',
  );
  const line = `{"${field}": "..."}`;
  if (texts.length === 0) return `Make it an object with its whole text, as in ${line}.`;
  const flag = `--fields ${shellWord(`tokens=${texts[0]}`)}`;
  if (texts.length === 1) return `Say which text to read, as in ${flag}.`;
  const sum = texts.map((name) => `.[${JSON.stringify(name)}]`).join(String.raw` + "\n" + `);
  const command = `jq -c ${shellWord(`{text: (${sum})}`)} ${shellWord(path)} > texts.jsonl`;
  return `Say which of its texts to read, as in ${flag}, or make lines with all of what is to be learned, ${line}${unixAdvice(`: ${command}`, '.')}`;
}
