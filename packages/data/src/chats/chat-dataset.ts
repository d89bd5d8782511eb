/**
 * Chats and plain texts as a data set of packed rows, for fine-tuning a pretrained language model.
 */
import { createHash } from 'node:crypto';
import { nameFirst } from '@lockstep/shared';
import type { ChatFacts, Dataset, Field } from '../common/dataset.ts';
import { packedFields } from '../common/data-kind.ts';
import type { ReadOptions } from '../common/data-request.ts';
import { checkedField } from '../common/file-dataset.ts';
import { expectedTrainingCount } from '../common/private-reading.ts';
import { numbersIn } from '../common/reading.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { ChatsSpec } from '../specs/chats.ts';
import type { TextFiles } from '../specs/text.ts';
import type { OpenOptions } from '../text/token-file.ts';
import { splitChats } from './chat-splits.ts';
import {
  commonSystemPrompt,
  fitChats,
  loadChats,
  rowsOfRecipe,
  sequencesIn,
} from './load-chats.ts';
import {
  countOf,
  fieldsOfRow,
  isOfTokens,
  pack,
  type PackedRow,
  type PackedField,
  pairFields,
  roomOf,
  type RowSize,
} from './packing.ts';
import type { Chat, Examples } from './read-examples.ts';
import { decisionsOf } from './remarks.ts';
import { marked, type Sequence } from './sequences.ts';

const shownPrompts = 3;

/** Opens a split, in rows of the recipe's size, or else of the spec's. Throws `data-invalid`. */
export async function openChats(
  spec: ChatsSpec,
  files: TextFiles,
  options: ReadOptions,
  opening: OpenOptions,
): Promise<Dataset> {
  const { recipe, split, holdOut, isPrivate: isIndependent = false } = options;
  const size = recipe === undefined ? spec.rows : rowsOfRecipe(recipe);
  const examples = await loadChats(spec, files, options, size.length, opening);
  const { chats, total, warning } = fitChats(examples, size);
  const isSplit = files.isOfSplit && holdOut === undefined;
  const splits = isSplit ? undefined : splitChats(chats, spec, options);
  const { training = chats, heldOut, share = 0 } = splits ?? {};
  const own = split === 'train' ? training : (heldOut ?? chats);
  if (own.length === 0)
    refuseData(
      `${examples.source} is too small for a test split. Give --hold-out 0.2, or leave out --evaluate-every.`,
    );
  const packed = options.isPrivate ? unpacked(own, size) : pack(own.flatMap(sequencesIn), size);
  const dataset = {
    ...rowsOf(packed, size, examples.format.tokenizer.vocabulary),
    source: `the ${examples.chats.length > 0 ? 'chats' : 'text'} in ${examples.source}`,
    chats: {
      hasTestSplit: heldOut?.length !== 0,
      prompts: promptsOf(examples, heldOut?.length ? heldOut : own),
    },
  };
  if (split === 'test')
    return { ...dataset, notes: files.isOfSplit ? warning.map(({ summary }) => summary) : [] };
  const summary = summaryOf(examples, own, heldOut ?? [], packed, size.length);
  return {
    ...dataset,
    ...(isIndependent && { expectedCount: expectedTrainingCount(total, share) }),
    decisions: [
      // The number of chats decides which ones are held out, so a later stage compares it.
      { topic: 'chats', summary, option: '--set context=TOKENS', value: chats.length },
      ...(splits?.decisions ?? []),
      ...warning,
      ...decisionsOf(examples.remarks, examples.chats.length),
    ],
    notes: [...files.notes, ...notesOn(examples, own, isIndependent)],
  };
}

function notesOn(examples: Examples, chats: readonly Chat[], isIndependent: boolean): string[] {
  const unread = `Fields that are not learned: ${nameFirst(examples.unread, 8)} (--fields prompt=NAME,completion=NAME reads others).`;
  return [
    ...(examples.unread.length > 0 ? [unread] : []),
    ...(isIndependent && commonSystemPrompt(chats) !== undefined ? [unpublishedSystemPrompt] : []),
    ...shown(examples, chats[0]!.sequences[0]!),
  ];
}

function shown({ format }: Examples, sequence: Sequence): string[] {
  const { rejected } = sequence;
  const first = `The model gets this, and learns ⟦what is marked⟧: ${marked(format, sequence)}`;
  if (rejected === undefined) return [first];
  const start = rejected.counts.indexOf(1);
  const answer = {
    tokens: rejected.tokens.subarray(start),
    counts: rejected.counts.subarray(start),
  };
  return [first, `It learns to prefer that to ${marked(format, answer)}`];
}

const unpublishedSystemPrompt =
  'All chats have one system prompt, which a private run does not publish. Give it to the model yourself: coordinator sample takes --system.';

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

function rowsOf(
  { rows, shared }: PackedRow,
  size: ChatsSpec['rows'],
  vocabulary: number,
): Omit<Dataset, 'source'> {
  const { length, predictions, predictsAll } = size;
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
