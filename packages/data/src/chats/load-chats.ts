/** Loads the chats of a split and fits them into rows. Inferring and opening both begin so. */
import type { ReadingRecipe, ReadOptions } from '../common/data-request.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import type { ChatsSpec } from '../specs/chats.ts';
import { type TextFiles, withFormats } from '../specs/text.ts';
import type { OpenOptions } from '../text/token-file.ts';
import { groupFieldOf } from './chat-splits.ts';
import { cutToFit, roomOf, type RowSize } from './packing.ts';
import { type Chat, type Examples, readExamples } from './read-examples.ts';
import { decisionsOf } from './remarks.ts';
import type { Sequence } from './sequences.ts';

export interface LoadedChats extends Examples {
  /** The file or folder, for messages. */
  readonly source: string;
}

/** The length of the longest rows that are chosen for chats. */
export const longestChosenRow = 2048;

/** `rowLength`: undefined while it is yet to be chosen. Throws `data-invalid` if there is nothing to learn. */
export async function loadChats(
  spec: Pick<ChatsSpec, 'formats' | 'test' | 'hasPairs'> & {
    groupBy?: string | undefined;
  },
  files: TextFiles,
  options: ReadOptions,
  rowLength: number | undefined,
  opening: OpenOptions,
): Promise<LoadedChats> {
  const { hasPairs, groupBy } = spec;
  const source = files.source.replace(/^(the text( in)?|\d+ texts in) /, '');
  const examples = await readExamples(
    withFormats(spec, files, options),
    options.tokenizer ??
      refuseData(
        `The model of --init-from has no tokenizer.json, which ${source} needs. Give a tokenizer with --tokenizer.`,
      ),
    {
      renames: options.fields,
      hasPairs,
      groupField: groupFieldOf(groupBy),
      rowLength: Math.max(rowLength ?? 0, longestChosenRow),
      isPrivate: options.isPrivate === true,
    },
    opening,
  );
  if (examples.chats.length === 0 && examples.texts.length === 0) {
    const reasons = decisionsOf(examples.remarks).filter(({ isWarning }) => isWarning);
    refuseData(
      hasPairs && reasons.length > 0
        ? `${source} has nothing to learn. ${reasons.map(({ summary }) => summary).join(' ')}`
        : `${source} has nothing to learn: no text, and no chat in which the assistant answers. Give each chat a message with the role assistant.`,
    );
  }
  if (options.isPrivate === true && examples.texts.length > 0)
    refuseData(
      `--epsilon protects single chats, and ${source} has plain text, which would be cut into many samples. Give --data a file with only chats.`,
    );
  return { ...examples, source };
}

/** The size of the rows that a recipe reads. */
export function rowsOfRecipe({ data }: ReadingRecipe): ChatsSpec['rows'] {
  const length = data!['tokens']!.shape[0]!;
  const predictsAll = data!['indices'] === undefined;
  return { length, predictions: predictsAll ? length : data!['targets']!.shape[0]!, predictsAll };
}

export interface FittedChats {
  readonly chats: readonly Chat[];
  /** The number of chats and windows of text, with those that are left out. */
  readonly total: number;
  /** How many of them are cut or left out. */
  readonly tooLong: number;
  readonly warning: readonly Decision[];
}

/** Fits chats and windows of text into rows. Throws `data-invalid` if none is left. */
export function fitChats({ chats, texts, source }: LoadedChats, size: RowSize): FittedChats {
  const all = [...chats, ...windowsOf(texts, size.length, source)];
  const fitting = fitted(all, size);
  if (fitting.chats.length === 0)
    refuseData(
      `${source} has no answer that begins within ${size.length} tokens. Raise --set context=${longestOf(all)}.`,
    );
  return { ...fitting, total: all.length };
}

export function commonSystemPrompt(chats: readonly Chat[]): string | undefined {
  const system = chats[0]?.system;
  return chats.every((chat) => chat.system === system) ? system : undefined;
}

export const sequencesIn = ({ sequences }: Chat): readonly Sequence[] => sequences;

export const longestOf = (chats: readonly Chat[]): number =>
  chats.flatMap(sequencesIn).reduce((most, each) => Math.max(most, roomOf(each)), 1);

/**
 * Cuts texts into windows that share one token, since the first token of a window is not predicted.
 */
function windowsOf(texts: readonly Int32Array[], length: number, location: string): Chat[] {
  const counts = new Uint8Array(length + 1).fill(1, 1);
  return texts.flatMap((text) =>
    Array.from({ length: Math.ceil((text.length - 1) / length) }, (_, window) => {
      const tokens = text.subarray(window * length, (window + 1) * length + 1);
      return { location, sequences: [{ tokens, counts: counts.subarray(0, tokens.length) }] };
    }),
  );
}

/** Cuts the end off chats that are too long, and leaves out those of which nothing would count. */
function fitted(all: readonly Chat[], size: RowSize): Omit<FittedChats, 'total'> {
  const chats: Chat[] = [];
  const tooLong: Chat[] = [];
  for (const chat of all) {
    const cut = chat.sequences.map((sequence) => cutToFit(sequence, size));
    const sequences = cut.filter((each) => each !== undefined);
    if (cut.some((each, index) => each !== chat.sequences[index])) tooLong.push(chat);
    if (sequences.length > 0) chats.push({ ...chat, sequences });
  }
  if (tooLong.length === 0) return { chats, tooLong: 0, warning: [] };
  const leftOut = all.length - chats.length;
  const fate = tooLong[0]!.sequences[0]!.rejected
    ? 'They are left out, since pairs are not truncated'
    : `${tooLong.length - leftOut} are truncated, and ${leftOut} are left out, since no answer begins within the row`;
  const hasMore = tooLong.some(({ sequences }) => sequences.at(-1)!.hasMore);
  const summary = `Too long for rows of ${size.length} tokens: ${tooLong.length} of ${all.length} chats, first ${tooLong[0]!.location}. ${fate}. The longest has ${hasMore ? 'more than ' : ''}${longestOf(tooLong)} tokens.`;
  const warning = [{ topic: 'long chats', summary, isWarning: true }];
  return { chats, tooLong: tooLong.length, warning };
}
