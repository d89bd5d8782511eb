/** Reads files of chats and of plain text, and turns them into tokens. */
import { stat } from 'node:fs/promises';
import type { Say } from '@lockstep/shared';
import type { DataRequest } from '../common/data-request.ts';
import { refuseData } from '../common/refuse-data.ts';
import { hasRecords } from '../common/file-kinds.ts';
import { readText } from '../common/text-reader.ts';
import { newestReading } from '../common/understanding.ts';
import { recordsOf } from '../tables/records.ts';
import { readTokenizer } from '../text/stored-tokenizer.ts';
import { type ChatFormat, chatFormatOf, readTokenizerConfig } from './chat-format.ts';
import { type Conversation, type Example, exampleOf, unreadFields } from './conversation.ts';
import { isLearned, type Remark, type Sequence, sequencesOf } from './sequences.ts';

export interface Chat {
  /** Its file and line. */
  readonly place: string;
  readonly sequences: readonly Sequence[];
  /** The beginning of the message before its first answer. */
  readonly question?: string;
  readonly system?: string | undefined;
}

export type RemarkKind = Remark | NonNullable<Example['remark']> | 'no answer';

export interface Examples {
  readonly format: ChatFormat;
  readonly chats: readonly Chat[];
  /** The tokens of plain texts. */
  readonly texts: readonly Int32Array[];
  /** The fields of the first record that are not read. */
  readonly unread: readonly string[];
  /** How many records each remark applies to, and the place of the first. */
  readonly remarks: ReadonlyMap<RemarkKind, { readonly count: number; readonly first: string }>;
}

/** The most tokens that are read. They stay in memory, at five bytes each. */
const maximumTokens = 2 ** 28;
const recordsPerReport = 20_000;

/** What was read last, for each split: a run opens its data three times. */
const latest = new Map<string, Promise<Examples>>();

type Reading = Pick<DataRequest, 'fields' | 'understood'>;

/** Throws `data-invalid`. */
export async function readExamples(paths: readonly string[], tokenizer: string, reading: Reading, say?: Say): Promise<Examples> {
  const stored = await readTokenizer(tokenizer);
  const stamps = await Promise.all(paths.map((path) => stat(path).then(({ size, mtimeMs }) => [path, size, mtimeMs], String)));
  const key = JSON.stringify([
    stamps,
    stored.sha256,
    await readTokenizerConfig(stored),
    reading.fields,
    reading.understood?.reading ?? newestReading,
  ]);
  if (!latest.has(key)) {
    if (latest.size === 2) latest.delete(latest.keys().next().value!);
    latest.set(key, tokenized(paths, await chatFormatOf(stored), reading, say));
  }
  return latest.get(key)!;
}

async function tokenized(
  paths: readonly string[],
  format: ChatFormat,
  { fields: renames, understood }: Reading,
  say?: Say,
): Promise<Examples> {
  const [chats, texts]: [Chat[], Int32Array[]] = [[], []];
  const remarks = new Map<RemarkKind, { count: number; first: string }>();
  let [tokenCount, recordCount] = [0, 0];
  let unread: string[] | undefined;
  const count = (tokens: ArrayLike<number>): void => {
    tokenCount += tokens.length;
    if (tokenCount > maximumTokens)
      refuseData(`${paths[0]}: the data has more than ${maximumTokens} tokens, the most for fine-tuning. Give --data a part of it.`);
  };
  const addText = async (pieces: AsyncIterable<string> | readonly string[]): Promise<void> => {
    const tokens = await tokensOfText(format, pieces, count);
    if (tokens !== undefined) texts.push(tokens);
  };
  for (const path of paths) {
    if (!hasRecords(path)) await addText(readText(path));
    else
      for await (const { value, place } of recordsOf(path)) {
        const remark = (kind: RemarkKind): void => {
          const { count: before = 0, first = place } = remarks.get(kind) ?? {};
          remarks.set(kind, { count: before + 1, first });
        };
        if ((recordCount += 1) % recordsPerReport === 0) say?.(`Tokenized ${recordCount} records of ${path}.`);
        const example = exampleOf(value, place, renames, understood);
        unread ??= unreadFields(value, renames);
        if (example.remark !== undefined) remark(example.remark);
        if ('text' in example) await addText([example.text]);
        if ('text' in example || example.remark === 'disliked') continue;
        const sequences = sequencesOf(format, example, place, remark);
        for (const { tokens } of sequences) count(tokens);
        if (sequences.length === 0) remark('no answer');
        else chats.push({ place, sequences, ...messagesToShow(example) });
      }
  }
  return { format, chats, texts, remarks, unread: unread ?? [] };
}

function messagesToShow({ messages }: Conversation): Pick<Chat, 'question' | 'system'> {
  const answer = messages.findIndex((_, turn) => isLearned(messages, turn));
  return { question: messages[answer - 1]!.content.slice(0, 400), system: messages.find(({ role }) => role === 'system')?.content };
}

/** The tokens of a plain text, between those that begin and end one. Undefined for an empty text. */
async function tokensOfText(
  { tokenizer, textStart, textEnd }: ChatFormat,
  pieces: AsyncIterable<string> | readonly string[],
  count: (tokens: ArrayLike<number>) => void,
): Promise<Int32Array | undefined> {
  const parts: Int32Array[] = [];
  const encode = (text: string): void => count(parts[parts.push(Int32Array.from(tokenizer.encode(text))) - 1]!);
  let rest = '';
  for await (const piece of pieces) {
    // Long texts are encoded in parts, which end before a space between words.
    const end = rest.length > 2 ** 16 ? rest.search(/(?<=\S) \S*$/) : -1;
    if (end > 0) encode(rest.slice(0, end));
    rest = rest.slice(Math.max(0, end)) + piece;
  }
  if (parts.length === 0 && rest.trim() === '') return undefined;
  encode(rest);
  const all = [Int32Array.from(textStart), ...parts, Int32Array.from(textEnd === undefined ? [] : [textEnd])];
  const tokens = new Int32Array(all.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const part of all) tokens.set(part, (offset += part.length) - part.length);
  return tokens;
}
