/** Reads files of chats and of plain text, and turns them into tokens. */
import { resolve } from 'node:path';
import { NestingError, stampOf } from '@lockstep/shared';
import { hasRecords } from '../common/file-kinds.ts';
import { checkPath, refuseData } from '../common/refuse-data.ts';
import { readText } from '../common/text-reader.ts';
import { recordsOf } from '../rows/records.ts';
import { tableFormat } from '../specs/rows.ts';
import type { TextFile } from '../specs/text.ts';
import { readTokenizer } from '../text/stored-tokenizer.ts';
import { readTokenizerConfig } from '../text/tokenizer-config.ts';
import type { OpenOptions } from '../text/token-file.ts';
import { cacheExamples, readCachedExamples } from './cached-examples.ts';
import { type ChatFormat, chatFormatOf } from './chat-format.ts';
import {
  type Conversation,
  type Example,
  exampleOf,
  type Message,
  pairAdviceFor,
  pairOf,
  type RecordOptions,
  unreadFields,
} from './conversation.ts';
import { exactParquetValue, isObject, jsonText, parseExactly } from './exact-json.ts';
import { piecesOfFormatted } from './formatted-text.ts';
import { isLearned, withMarks } from './marks.ts';
import { type Remark, type RemarkKind, remarkOn, type Remarks } from './remarks.ts';
import { type Sequence, sequencesOf, sequencesOfPieces } from './sequences.ts';

export interface Chat {
  /** Its file and line. */
  readonly location: string;
  readonly sequences: readonly Sequence[];
  /** The beginning of the message before its first answer. */
  readonly question?: string;
  readonly system?: string | undefined;
  /** The value of the record's field that `--group-by` names. */
  readonly group?: string | undefined;
}

export interface Examples {
  readonly format: ChatFormat;
  readonly chats: readonly Chat[];
  /** The tokens of plain texts. */
  readonly texts: readonly Int32Array[];
  /** The fields of records that are not read. */
  readonly unread: readonly string[];
  readonly remarks: Remarks;
}

/** The most tokens that are read. They stay in memory, at five bytes each. */
const maximumTokens = 2 ** 28;
const recordsPerReport = 20_000;

/** The examples that were read last, for each split: a run opens its data three times. */
const latest = new Map<string, { examples: Promise<Examples>; isRecomputed: boolean }>();

/**
 * The most sets of fields whose first record is tried for unread ones, which reads it once for each
 * field.
 */
const mostShapes = 100;

interface FileReading extends RecordOptions {
  /** The field of the records that names their group. */
  readonly groupField?: string | undefined;
  /** The most tokens of a row. Answers that begin later need not be read. */
  readonly rowLength?: number | undefined;
  readonly isPrivate?: boolean | undefined;
}

/** Smaller files are tokenized in a moment, and are not cached. */
const leastCachedBytes = 2 ** 16;

/** Reads the examples of files, from the user's cache if they are there. Throws `data-invalid`. */
export async function readExamples(
  files: readonly TextFile[],
  tokenizer: string,
  reading: FileReading,
  { logLine, recompute = false }: OpenOptions = {},
): Promise<Examples> {
  const stored = await readTokenizer(tokenizer);
  const facts = await Promise.all(files.map(({ path }) => checkPath(path)));
  const stamps = files.map((file, index) => {
    // The fields of a format have another order once it is stored.
    return [file.path, resolve(file.path), stampOf(facts[index]!), tableFormat.parse(file)];
  });
  const key = JSON.stringify([stamps, stored.sha256, await readTokenizerConfig(stored), reading]);
  const bytes = facts.reduce((sum, { size }) => sum + size, 0);
  // The chats of a private run leave no copy.
  const isCached = bytes >= leastCachedBytes && reading.isPrivate !== true;
  const read = async (): Promise<Examples> => {
    const format = await chatFormatOf(stored);
    const cached = isCached && !recompute ? readCachedExamples<Chat>(key) : undefined;
    if (cached !== undefined) return { ...cached, format };
    const examples = await tokenized(files, format, reading, logLine);
    if (isCached) await cacheExamples(key, examples, bytes);
    return examples;
  };
  const known = latest.get(key);
  if (known !== undefined && (known.isRecomputed || !recompute)) return known.examples;
  latest.delete(key);
  if (latest.size === 2) latest.delete(latest.keys().next().value!);
  const examples = read();
  latest.set(key, { examples, isRecomputed: recompute || !isCached });
  return examples;
}

async function tokenized(
  files: readonly TextFile[],
  format: ChatFormat,
  reading: FileReading,
  logLine?: (sentence: string) => void,
): Promise<Examples> {
  const chats: Chat[] = [];
  const texts: Int32Array[] = [];
  const remarks: Remarks = new Map();
  const shapes = new Set<string>();
  const unread = new Set<string>();
  const count = createTokenCounter(files[0]!.path);
  const readOne = reading.hasPairs ? readPair : readRecord;
  let recordCount = 0;
  let firstValue: unknown;
  const addText = async (pieces: AsyncIterable<string> | readonly string[]): Promise<void> => {
    const tokens = await tokensOfText(format, pieces, count);
    if (tokens !== undefined) texts.push(tokens);
  };
  const addRecord = async (value: unknown, location: string): Promise<void> => {
    firstValue ??= value;
    const read = readOne(format, value, location, reading, remarkOn(remarks, location));
    const isNewShape = shapes.size < mostShapes && shapes.size < shapes.add(shapeOf(value)).size;
    if (read === undefined) return;
    if (isNewShape) for (const name of unreadFields(value, reading)) unread.add(name);
    if (typeof read === 'string') return addText([read]);
    chats.push({ ...read, group: groupIn(value, reading.groupField) });
    for (const { tokens } of read.sequences) count(tokens);
  };
  for (const file of files) {
    const { path } = file;
    if (!hasRecords(path) && reading.hasPairs)
      refuseData(
        `${path} is plain text, and the recipe learns from pairs of answers. ${pairAdviceFor()}`,
      );
    if (!hasRecords(path)) await addText(readText(path, file.encoding));
    else
      for await (const { value, location } of recordsWithGaps(file)) {
        if ((recordCount += 1) % recordsPerReport === 0)
          logLine?.(`Tokenized ${recordCount} records of ${path}.`);
        await addRecord(value, location).catch((error: unknown) => {
          if (!(error instanceof NestingError)) throw error;
          refuseData(
            `${location} has a text with JSON that is too deep: ${error.message}. Remove that field.`,
          );
        });
      }
  }
  const unpaired = remarks.get('no rejected');
  if (unpaired?.count === recordCount)
    refuseData(
      `${unpaired.first} has no rejected answer, and the recipe learns from pairs. ${pairAdviceFor(firstValue)}`,
    );
  if (reading.groupField !== undefined) unread.delete(reading.groupField);
  return { format, chats, texts, remarks, unread: [...unread] };
}

/** The counter throws `data-invalid` once it has got too many tokens. `path` is for the message. */
function createTokenCounter(path: string): (tokens: ArrayLike<number>) => void {
  let total = 0;
  return ({ length }) => {
    total += length;
    if (total > maximumTokens)
      refuseData(
        `${path}: the data has more than ${maximumTokens} tokens, the limit for fine-tuning. Give --data a part of it.`,
      );
  };
}

function groupIn(record: unknown, field: string | undefined): string | undefined {
  const value = field !== undefined && isObject(record) ? (record[field] ?? '') : '';
  return value === '' ? undefined : typeof value === 'string' ? value : jsonText(value);
}

/** The names of the fields of a record that have a value. */
const shapeOf = (value: unknown): string =>
  isObject(value)
    ? Object.keys(value)
        .filter((name) => Boolean(value[name]))
        .join()
    : '';

/**
 * The records of a file. A field that the first has and another lacks is null there, as in a table:
 * an answer may be missing so.
 */
async function* recordsWithGaps(file: TextFile): ReturnType<typeof recordsOf> {
  let gaps: Readonly<Record<string, null>> | undefined;
  const exactly = { parse: parseExactly, parquetValue: exactParquetValue };
  for await (const { value, location } of recordsOf(file.path, file, exactly)) {
    const isFilled = isObject(value);
    if (isFilled) gaps ??= Object.fromEntries(Object.keys(value).map((name) => [name, null]));
    yield { value: isFilled ? { ...gaps, ...value } : value, location };
  }
}

/** The chat or the plain text of a record. Undefined if it has nothing to learn. */
function readRecord(
  format: ChatFormat,
  value: unknown,
  location: string,
  reading: FileReading,
  remark: Remark,
): Chat | string | undefined {
  const original = exampleOf(value, location, reading);
  if (original.remark !== undefined) remark(original.remark);
  return original.remark === 'disliked' && !('text' in original)
    ? undefined
    : chatOf(format, original, location, remark, reading.rowLength);
}

/** A record with a sequence for each of its pairs. Undefined if it is left out. */
function readPair(
  format: ChatFormat,
  value: unknown,
  location: string,
  reading: FileReading,
  remark: Remark,
): Chat | undefined {
  const { chosen, rejected } = pairOf(value, location, reading);
  if (rejected.length !== 1) remark(rejected.length === 0 ? 'no rejected' : 'several rejected');
  const pairs = rejected.flatMap(
    (each) => paired(format, chosen, each, location, remark, reading.rowLength) ?? [],
  );
  return pairs[0] && { ...pairs[0], sequences: pairs.flatMap(({ sequences }) => sequences) };
}

/**
 * A chosen answer with a rejected one. Only what follows the messages that both chats share counts.
 * Undefined if the pair is left out.
 */
function paired(
  format: ChatFormat,
  chosen: Conversation,
  rejected: Conversation,
  location: string,
  remark: Remark,
  rowLength: number | undefined,
): Chat | undefined {
  const said = (message: Message): string => jsonText({ ...message, weight: undefined });
  const start = chosen.messages.findIndex(
    (message, turn) =>
      turn >= rejected.messages.length || said(message) !== said(rejected.messages[turn]!),
  );
  const leftOut = (why: RemarkKind): undefined => {
    remark(why);
  };
  if ([chosen, rejected].some(({ messages }) => messages[start]?.role !== 'assistant'))
    return leftOut('no pair');
  const [first, second] = [chosen, rejected].map(({ messages, tools }) => {
    const answered = messages.map((message, turn) =>
      turn < start ? { ...message, weight: 0 } : message,
    );
    return chatOf(format, { messages: answered, tools }, location, remark, rowLength) as
      | Chat
      | undefined;
  });
  if (first === undefined || second === undefined) return undefined;
  if (first.sequences.length > 1 || second.sequences.length > 1) return leftOut('long pair');
  return { ...first, sequences: [{ ...first.sequences[0]!, rejected: second.sequences[0]! }] };
}

function chatOf(
  format: ChatFormat,
  original: Example,
  location: string,
  remark: Remark,
  rowLength: number | undefined,
): Chat | string | undefined {
  const example = 'text' in original ? original : withMarks(format, original, remark);
  const pieces = piecesOfFormatted(format, example, remark);
  if (pieces !== undefined)
    return {
      location,
      sequences: sequencesOfPieces(format, pieces, location),
      question: pieces[0]!.text.slice(-400),
    };
  if ('text' in example) return example.text;
  const sequences = sequencesOf(format, example, location, remark, rowLength);
  if (sequences.length > 0) return { location, sequences, ...messagesToShow(example) };
  remark('no answer');
  return undefined;
}

function messagesToShow({ messages }: Conversation): Pick<Chat, 'question' | 'system'> {
  const answer = messages.findIndex((_, turn) => isLearned(messages, turn));
  return {
    question: messages[answer - 1]!.content.slice(0, 400),
    system: messages.find(({ role }) => role === 'system')?.content,
  };
}

/**
 * The tokens of a plain text, between those that begin and end one. Undefined for an empty text.
 */
async function tokensOfText(
  { tokenizer, textStart, textEnd }: ChatFormat,
  pieces: AsyncIterable<string> | readonly string[],
  count: (tokens: ArrayLike<number>) => void,
): Promise<Int32Array | undefined> {
  const parts: Int32Array[] = [];
  const encode = (text: string): void =>
    count(parts[parts.push(Int32Array.from(tokenizer.encode(text))) - 1]!);
  let rest = '';
  for await (const piece of pieces) {
    // Long texts are encoded in parts, which end before a space between words.
    const end = rest.length > 2 ** 16 ? rest.search(/(?<=\S) \S*$/) : -1;
    if (end > 0) encode(rest.slice(0, end));
    rest = rest.slice(Math.max(0, end)) + piece;
  }
  if (parts.length === 0 && rest.trim() === '') return undefined;
  encode(rest);
  // A text may have these tokens already.
  const hasStart = parts[0]![0] === textStart[0];
  const hasEnd = parts.at(-1)!.at(-1) === textEnd;
  const all = [
    Int32Array.from(hasStart ? [] : textStart),
    ...parts,
    Int32Array.from(textEnd === undefined || hasEnd ? [] : [textEnd]),
  ];
  const tokens = new Int32Array(all.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const part of all) tokens.set(part, (offset += part.length) - part.length);
  return tokens;
}
