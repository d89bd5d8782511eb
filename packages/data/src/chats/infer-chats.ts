/** Infers the spec of chats from their training split: the size of rows, and the groups. */
import type { DataRequest } from '../common/data-request.ts';
import { fewestGuessedGroups, noGroups } from '../common/groups.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { ChatsSpec } from '../specs/chats.ts';
import type { TextFiles } from '../specs/text.ts';
import { inferFormats } from '../text/infer-text.ts';
import { byPrompt, type Grouping, keysOf, splitChats } from './chat-splits.ts';
import {
  commonSystemPrompt,
  fitChats,
  loadChats,
  type LoadedChats,
  longestChosenRow,
  longestOf,
  rowsOfRecipe,
  sequencesIn,
} from './load-chats.ts';
import { pairFields, predictionsFor, roomOf } from './packing.ts';
import type { Chat, Examples } from './read-examples.ts';

/**
 * The longest rows that are chosen, for chats and for plain text, which loses nothing by being cut.
 */
const longestChosen = { chats: longestChosenRow, text: 512 };

/** The length of a private run's rows, which may not follow from its chats. */
const privateLength = 512;

/** Tokenizes the chats, which opening them then finds done. Throws `data-invalid`. */
export async function inferChats(
  files: TextFiles,
  request: DataRequest,
  logLine?: (sentence: string) => void,
): Promise<ChatsSpec> {
  const { recipe, holdOut, groupBy, isPrivate: isIndependent = false } = request;
  const hasPairs = readsPairs(request);
  const formats = await inferFormats(files.paths, request.encoding);
  const reading = { formats, hasPairs };
  const loaded = await loadChats(
    { ...reading, groupBy },
    files,
    { ...request, split: 'train' },
    recipe ? rowsOfRecipe(recipe).length : request.packing!.length,
    { logLine },
  );
  const rows = recipe ? rowsOfRecipe(recipe) : inferRows(loaded, request.packing!, isIndependent);
  const { chats, total, tooLong, warning } = fitChats(loaded, rows);
  if (recipe === undefined && request.packing!.length === undefined && tooLong > total / 2)
    refuseLongChats(warning[0]!.summary, rows.length, request.packing!.maximum);
  const isSplit = files.isOfSplit && holdOut === undefined;
  const grouping =
    groupBy !== undefined || isSplit
      ? { groupBy: groupBy ?? noGroups }
      : inferGroups(chats, hasPairs, isIndependent);
  const training = isSplit ? chats : splitChats(chats, grouping, request).training;
  return {
    kind: 'chats',
    ...reading,
    rows,
    ...grouping,
    // A private run does not publish it.
    system: isIndependent ? undefined : commonSystemPrompt(training),
    hasCallsAsText: loaded.remarks.has('tool calls as text'),
    hasReasoningInTags: loaded.remarks.has('reasoning in tags'),
  };
}

/** A model that hardly sees an answer end does not learn to stop, so only its user may choose that. */
function refuseLongChats(summary: string, length: number, maximum: number): never {
  const remedy =
    length < maximum
      ? `Give --set context=N with room for them: the model reads up to ${maximum} tokens`
      : 'Shorten them, since the model reads no more';
  refuseData(`${summary} ${remedy}. To train on them all the same, give --set context=${length}.`);
}

const readsPairs = ({ recipe, packing }: DataRequest): boolean =>
  recipe === undefined
    ? packing?.hasPairs === true
    : pairFields.every((name) => recipe.data?.[name] !== undefined);

function inferRows(
  loaded: LoadedChats,
  packing: NonNullable<DataRequest['packing']>,
  isIndependent: boolean,
): ChatsSpec['rows'] {
  const length = lengthFor(loaded, packing, isIndependent);
  const whole = { length, predictions: length, predictsAll: loaded.chats.length === 0 };
  if (whole.predictsAll || isIndependent) return whole;
  const sequences = fitChats(loaded, whole).chats.flatMap(sequencesIn);
  return { ...whole, predictions: predictionsFor(sequences, length) };
}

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

/** Chats with the same prompt are a group, if prompts repeat and there are enough of them. */
function inferGroups(chats: readonly Chat[], hasPairs: boolean, isIndependent: boolean): Grouping {
  // A private run may not count prompts, and chats often have a single one: "Write a report."
  if (isIndependent) return { groupBy: hasPairs ? byPrompt : noGroups };
  const { size } = new Set(keysOf(chats, byPrompt));
  if (size === chats.length) return { groupBy: noGroups };
  return size < fewestGuessedGroups
    ? { groupBy: noGroups, hasFewPrompts: true }
    : { groupBy: byPrompt };
}
