/**
 * Chats and plain texts as a data set of packed rows, for fine-tuning a pretrained language model.
 */
import { createHash } from 'node:crypto';
import { type DataSpecs, nameFirst } from '@lockstep/shared';
import type { DataRequest } from '../common/data-request.ts';
import type { ChatFacts, Dataset, Field } from '../common/dataset.ts';
import { checkedField } from '../common/file-dataset.ts';
import { expectedTrainingCount, readsIndependently } from '../common/private-reading.ts';
import { numbersIn } from '../common/reading.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import type { TextFiles } from '../text/text-files.ts';
import type { OpenOptions } from '../text/token-file.ts';
import { groupFieldOf, splitChats } from './chat-splits.ts';
import {
  countOf,
  cutToFit,
  fieldsOfRow,
  isOfTokens,
  pack,
  type PackedRow,
  type PackedField,
  packedFields,
  pairFields,
  predictionsFor,
  roomOf,
  type RowSize,
} from './packing.ts';
import { type Chat, type Examples, readExamples } from './read-examples.ts';
import { decisionsOf } from './remarks.ts';
import type { StoredChats } from './rules.ts';
import { marked, type Sequence } from './sequences.ts';

/**
 * The longest rows that are chosen, for chats and for plain text, which loses nothing by being cut.
 */
const longestChosen = { chats: 2048, text: 512 };
/** The length of a private run's rows, which may not follow from its chats. */
const privateLength = 512;
const shownPrompts = 3;

/** Whether a recipe reads packed rows. */
export function readsPackedRows(recipe: DataSpecs | undefined): boolean {
  return packedFields.every((name) => name === 'indices' || recipe?.data?.[name] !== undefined);
}

const readsPairs = ({ recipe, packing }: DataRequest): boolean =>
  recipe === undefined
    ? packing?.hasPairs === true
    : pairFields.every((name) => recipe.data?.[name] !== undefined);

/**
 * Opens a split, in rows of the recipe's size, or else of `request.packing`. Throws `data-invalid`.
 */
export async function openChats(
  files: TextFiles,
  request: DataRequest,
  { say }: OpenOptions,
): Promise<Dataset> {
  const { recipe, tokenizer, split } = request;
  const source = files.source.replace(/^(the text( in)?|\d+ texts in) /, '');
  if (tokenizer === undefined)
    refuseData(
      `The model of --init-from has no tokenizer.json, which ${source} needs. Give one with --tokenizer.`,
    );
  const examples = await readExamples(
    files.paths,
    tokenizer,
    { ...request, hasPairs: readsPairs(request), groupField: groupFieldOf(request) },
    say,
  );
  const hasChats = examples.chats.length > 0;
  if (!hasChats && examples.texts.length === 0) {
    const reasons = decisionsOf(examples.remarks).filter(({ isWarning }) => isWarning);
    refuseData(
      readsPairs(request) && reasons.length > 0
        ? `${source} has nothing to learn. ${reasons.map(({ summary }) => summary).join(' ')}`
        : `${source} has nothing to learn: no text, and no chat in which the assistant answers. Give each chat a message with the role assistant.`,
    );
  }
  if (request.isPrivate === true && examples.texts.length > 0)
    refuseData(
      `--epsilon protects single chats, and ${source} has plain text, which would be cut into many samples. Give chats alone.`,
    );
  const predictsAll = recipe === undefined ? !hasChats : recipe.data!['indices'] === undefined;
  const isIndependent = readsIndependently(request);
  const length =
    recipe?.data!['tokens']!.shape[0] ?? lengthFor(examples, request.packing!, isIndependent);
  const all = [...examples.chats, ...windowsOf(examples.texts, length, source)];
  const room = (): number =>
    isIndependent
      ? length
      : predictionsFor(
          fitted(all, { length, predictions: length }).chats.flatMap(sequencesIn),
          length,
        );
  const size = {
    length,
    predictions: predictsAll ? length : (recipe?.data!['targets']!.shape[0] ?? room()),
  };
  const { chats, warning } = fitted(all, size);
  if (chats.length === 0)
    refuseData(
      `${source} has no answer that begins within ${length} tokens. Raise --set context=${longestOf(all)}.`,
    );
  const isSplit = files.isOfSplit && request.holdOut === undefined;
  const splits = isSplit ? undefined : splitChats(chats, request);
  const { training = chats, heldOut, share = 0 } = splits ?? {};
  const own = split === 'train' ? training : (heldOut ?? chats);
  if (own.length === 0)
    refuseData(
      `${source} is too small for a test split. Give --hold-out 0.2, or leave out --evaluate-every.`,
    );
  const packed =
    request.isPrivate === true ? unpacked(own, size) : pack(own.flatMap(sequencesIn), size);
  const summary = summaryOf(examples, own, heldOut ?? [], packed, length);
  const system = commonSystemPrompt(own);
  const unpublished = isIndependent && system !== undefined ? [unpublishedSystemPrompt] : [];
  const decisions = [
    {
      topic: 'chats',
      summary,
      option: '--set context=TOKENS',
      value: { ...(!isIndependent && system), rules: examples.format.rules } satisfies StoredChats,
    },
    ...(splits?.decisions ?? []),
    ...warning,
    ...decisionsOf(examples.remarks),
  ];
  const unread =
    examples.unread.length === 0
      ? []
      : [
          `Fields that are not learned: ${nameFirst(examples.unread, 8)} (--fields prompt=NAME,completion=NAME reads others).`,
        ];
  return {
    ...rowsOf(packed, size, predictsAll, examples.format.tokenizer.vocabulary),
    source: `the ${hasChats ? 'chats' : 'text'} in ${source}`,
    ...(isIndependent &&
      split === 'train' && { expectedCount: expectedTrainingCount(all.length, share) }),
    chats: {
      hasTestSplit: heldOut?.length !== 0,
      prompts: promptsOf(examples, heldOut?.length ? heldOut : own),
    },
    ...(split === 'train'
      ? {
          decisions,
          notes: [
            ...files.notes,
            ...unread,
            ...unpublished,
            ...shown(examples, own[0]!.sequences[0]!),
          ],
        }
      : { notes: files.isOfSplit ? warning.map((each) => each.summary) : [] }),
  };
}

function shown({ format }: Examples, sequence: Sequence): string[] {
  const { rejected } = sequence;
  const first = `The model gets this, and learns ⟦what is marked⟧: ${marked(format, sequence)}`;
  const start = rejected?.counts.indexOf(1);
  const answer = rejected && {
    tokens: rejected.tokens.subarray(start),
    counts: rejected.counts.subarray(start),
  };
  return answer === undefined
    ? [first]
    : [first, `It learns to prefer that to ${marked(format, answer)}`];
}

const unpublishedSystemPrompt =
  'All chats have one system prompt, which a private run does not publish. Give it to the model yourself: coordinator sample takes --system.';

function commonSystemPrompt(chats: readonly Chat[]): { readonly system: string } | undefined {
  const { system } = chats[0]!;
  return system !== undefined && chats.every((chat) => chat.system === system)
    ? { system }
    : undefined;
}

/**
 * A row for each chat. Of one whose answers each have a prompt of their own, it holds the last
 * answers, as far as they fit.
 */
function unpacked(chats: readonly Chat[], { length, predictions }: RowSize): PackedRow {
  const rows = chats.map(({ sequences }) => {
    let tokens = 0;
    let counted = 0;
    const fits = (sequence: Sequence): boolean =>
      (tokens += roomOf(sequence)) <= length && (counted += countOf(sequence)) <= predictions;
    return sequences.toReversed().filter(fits).toReversed();
  });
  return { shared: 0, rows };
}

const sequencesIn = ({ sequences }: Chat): readonly Sequence[] => sequences;
const longestOf = (chats: readonly Chat[]): number =>
  chats.flatMap(sequencesIn).reduce((most, each) => Math.max(most, roomOf(each)), 1);

/**
 * Rows are as long as the longest chat. Short rows compute less efficiently, but give little data
 * enough steps.
 */
function lengthFor(
  { chats, texts }: Examples,
  { length, maximum }: NonNullable<DataRequest['packing']>,
  isIndependent: boolean,
): number {
  if (length !== undefined) return length;
  if (isIndependent) return Math.min(maximum, privateLength);
  const lengths = [
    ...chats.flatMap(sequencesIn).map((each) => roomOf(each) + 1),
    ...texts.map((tokens) => tokens.length),
  ];
  const total = lengths.reduce((sum, each) => sum + each, 0);
  const shortest = total > 2 ** 16 ? 256 : 128;
  const forText = texts.length > 0 && total > 2 ** 18 ? longestChosen.text : 0;
  return Math.min(
    maximum,
    longestChosen.chats,
    Math.max(shortest, forText, Math.ceil(longestOf(chats) / 64) * 64),
  );
}

/**
 * Cuts texts into windows that share one token, since the first token of a window is not predicted.
 */
function windowsOf(texts: readonly Int32Array[], length: number, place: string): Chat[] {
  const counts = new Uint8Array(length + 1).fill(1, 1);
  return texts.flatMap((text) =>
    Array.from({ length: Math.ceil((text.length - 1) / length) }, (_, window) => {
      const tokens = text.subarray(window * length, (window + 1) * length + 1);
      return { place, sequences: [{ tokens, counts: counts.subarray(0, tokens.length) }] };
    }),
  );
}

/** Cuts the end off chats that are too long, and leaves out those of which nothing would count. */
function fitted(
  all: readonly Chat[],
  size: RowSize,
): { readonly chats: Chat[]; readonly warning: Decision[] } {
  const chats: Chat[] = [];
  const tooLong: Chat[] = [];
  for (const chat of all) {
    const cut = chat.sequences.map((sequence) => cutToFit(sequence, size));
    const sequences = cut.filter((each) => each !== undefined);
    if (cut.some((each, index) => each !== chat.sequences[index])) tooLong.push(chat);
    if (sequences.length > 0) chats.push({ ...chat, sequences });
  }
  if (tooLong.length === 0) return { chats, warning: [] };
  const leftOut = all.length - chats.length;
  const fate = tooLong[0]!.sequences[0]!.rejected
    ? 'They are left out, since a pair is not cut'
    : `${tooLong.length - leftOut} lose their end, and ${leftOut} are left out, since no answer begins in time`;
  const summary = `Too long for rows of ${size.length} tokens: ${tooLong.length} of ${all.length} chats, first ${tooLong[0]!.place}. ${fate}. The longest has ${longestOf(tooLong)} tokens.`;
  return { chats, warning: [{ topic: 'long chats', summary, isWarning: true }] };
}

function promptsOf({ format }: Examples, chats: readonly Chat[]): ChatFacts['prompts'] {
  return chats.slice(0, shownPrompts).map(({ sequences: [first], question }) => {
    const { tokens, counts } = first!;
    const start = question === undefined ? Math.min(16, tokens.length >> 1) : counts.indexOf(1);
    const end = counts.indexOf(0, start);
    const prompt = [...tokens.subarray(0, start)];
    return {
      question: question ?? format.tokenizer.decode(prompt),
      prompt,
      answer: [...tokens.subarray(start, end < 0 ? undefined : end)],
    };
  });
}

function summaryOf(
  { chats }: Examples,
  own: readonly Chat[],
  heldOut: readonly Chat[],
  { rows, shared }: PackedRow,
  length: number,
): string {
  const sequences = own.flatMap(sequencesIn);
  const tokens = sequences.reduce((sum, each) => sum + roomOf(each) + 1, 0);
  const counted = sequences.reduce((sum, each) => sum + countOf(each), 0);
  const [count, noun] = sequences[0]!.rejected
    ? [sequences.length, 'pairs']
    : [own.length, chats.length === 0 ? 'pieces of text' : 'chats'];
  const more = noun === 'pairs' ? heldOut.flatMap(sequencesIn).length : heldOut.length;
  const what = `${count} ${noun}${more > 0 ? ` (${more} more are held out)` : ''}`;
  const sharing =
    shared > 1 ? `, each with one copy of the ${shared} tokens that all begin with` : '';
  return `${what} have ${tokens} tokens, of which ${counted} count. They are packed into ${rows.length} rows of ${length} tokens${sharing}.`;
}

function rowsOf(
  { rows, shared }: PackedRow,
  size: RowSize,
  predictsAll: boolean,
  vocabulary: number,
): Omit<Dataset, 'source'> {
  const { length, predictions } = size;
  const classes = {
    tokens: vocabulary,
    positions: length,
    segments: length + 1,
    indices: length,
    targets: vocabulary,
    mask: 2,
    prompts: length + 1,
    answers: length,
  };
  const fields = [...packedFields, ...(rows[0]![0]?.rejected === undefined ? [] : pairFields)]
    .map((name): Field => ({
      name,
      dtype: 'int32',
      shape: [isOfTokens(name) ? length : predictions],
      vocabulary: classes[name],
    }))
    .filter(({ name }) => name !== 'indices' || !predictsAll);
  const rowAt = (id: number): Record<PackedField, Int32Array> =>
    fieldsOfRow(rows[id]!, shared, size, predictsAll);
  return {
    count: rows.length,
    fields,
    isResident: true,
    stamp: undefined,
    computeSha256() {
      const hash = createHash('sha256').update(`packed rows ${length} ${predictions}\n`);
      for (const id of rows.keys())
        for (const values of Object.values(rowAt(id))) hash.update(values);
      return hash.digest('hex');
    },
    read(name, ids, out) {
      const [width] = checkedField({ fields, count: rows.length }, name, ids, out).shape;
      ids.forEach((id, row) =>
        numbersIn('int32', out).set(rowAt(id)[name as PackedField], row * width!),
      );
    },
    close() {},
  };
}
