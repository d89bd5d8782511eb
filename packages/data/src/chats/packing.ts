/**
 * Packs sequences into rows of one length. Each has a segment of its own, by which attention keeps
 * them apart. What all of them begin with, such as the system prompt, stands once at the start of
 * each row, as segment 0, and is computed once. So is the prompt of a pair, which is a segment that
 * both of its answers see.
 */
import { packedFields } from '../common/data-kind.ts';
import type { Sequence } from './sequences.ts';

export interface RowSize {
  /** Tokens in a row. The last token of a sequence takes no room, since it is only predicted. */
  readonly length: number;
  /** The most tokens that count in a row. Logits are computed for this many. */
  readonly predictions: number;
}

/**
 * Rows of pairs also have the segment of each token's prompt, and the answer of each target: 2k for
 * pair k's chosen, 2k + 1 for its rejected.
 */
export const pairFields = ['prompts', 'answers'] as const;
export type PackedField = (typeof packedFields)[number] | (typeof pairFields)[number];

/** Whether a field has an element for each token, or else for each prediction. */
export const isOfTokens = (name: PackedField): boolean =>
  ['tokens', 'positions', 'segments', 'prompts'].includes(name);

export interface PackedRow {
  /** The number of tokens that all sequences begin with. */
  readonly shared: number;
  readonly rows: readonly (readonly Sequence[])[];
}

const sidesOf = (sequence: Sequence): Sequence[] =>
  sequence.rejected === undefined ? [sequence] : [sequence, sequence.rejected];

export function countOf({ counts, rejected }: Sequence): number {
  let sum = rejected ? countOf(rejected) : 0;
  for (let index = 0; index < counts.length; index += 1) sum += counts[index]!;
  return sum;
}

/** The tokens that a sequence takes in a row of its own. */
export function roomOf(sequence: Sequence): number {
  const { tokens, rejected } = sequence;
  return (
    tokens.length -
    1 +
    (rejected === undefined ? 0 : rejected.tokens.length - 1 - sharedLength([sequence]))
  );
}

/**
 * The longest beginning of a sequence that fits a row and ends with a token that counts. Undefined
 * if there is none. A pair is never cut.
 */
export function cutToFit(
  sequence: Sequence,
  { length, predictions }: RowSize,
): Sequence | undefined {
  const { tokens, counts, rejected } = sequence;
  if (rejected !== undefined)
    return roomOf(sequence) <= length && countOf(sequence) <= predictions ? sequence : undefined;
  let end = 0;
  let counted = 0;
  for (let index = 1; index < tokens.length && index <= length && counted < predictions; index += 1)
    if (counts[index] === 1) {
      end = index + 1;
      counted += 1;
    }
  if (end === tokens.length) return sequence;
  return end === 0
    ? undefined
    : { tokens: tokens.subarray(0, end), counts: counts.subarray(0, end) };
}

/**
 * The number of tokens that all sequences begin with, before any token from which one that counts
 * is predicted.
 */
function sharedLength(sequences: readonly Sequence[]): number {
  const first = sequences[0]?.tokens ?? [];
  let shared = first.length;
  for (const { tokens, counts } of sequences.flatMap(sidesOf)) {
    let same = 0;
    while (same < shared && tokens[same] === first[same] && counts[same + 1] === 0) same += 1;
    shared = same;
  }
  return shared;
}

/**
 * Room for predictions in rows of this length: a quarter more than an average row needs, and enough
 * for any one sequence.
 */
export function predictionsFor(sequences: readonly Sequence[], length: number): number {
  const shared = sharedLength(sequences);
  let most = 1;
  let counted = 0;
  let tokens = 0;
  for (const sequence of sequences) {
    const count = countOf(sequence);
    most = Math.max(most, count);
    counted += count;
    tokens += roomOf(sequence) - shared;
  }
  const average = (1.25 * (length - shared) * counted) / Math.max(1, tokens);
  return Math.min(length, Math.ceil(Math.max(most, average) / 8) * 8);
}

/** Best fit, longest first. Each sequence must fit a row by itself. */
export function pack(sequences: readonly Sequence[], { length, predictions }: RowSize): PackedRow {
  const shared = sharedLength(sequences);
  const rows: Sequence[][] = [];
  type OpenRow = { readonly row: Sequence[]; predictionsLeft: number };
  /** Rows by the number of tokens that they have room for. */
  const open = Array.from({ length: length + 1 }, (): OpenRow[] => []);
  for (const sequence of sequences.toSorted((left, right) => roomOf(right) - roomOf(left))) {
    const size = roomOf(sequence) - shared;
    const count = countOf(sequence);
    let room = size;
    while (room < length - shared && (open[room]!.at(-1)?.predictionsLeft ?? 0) < count) room += 1;
    const found =
      room < length - shared ? open[room]!.pop()! : { row: [], predictionsLeft: predictions };
    if (found.row.length === 0) rows.push(found.row);
    found.row.push(sequence);
    found.predictionsLeft -= count;
    open[room - size]!.push(found);
  }
  return { shared, rows };
}

/**
 * The fields of one row. With `predictsAll`, the predictions lie at the indices of their tokens,
 * and `indices` is not needed.
 */
export function fieldsOfRow(
  row: readonly Sequence[],
  shared: number,
  size: RowSize,
  predictsAll: boolean,
): Record<PackedField, Int32Array> {
  const names = [...packedFields, ...(row[0]?.rejected === undefined ? [] : pairFields)];
  const empty = names.map((name) => [
    name,
    new Int32Array(isOfTokens(name) ? size.length : size.predictions),
  ]);
  const fields = Object.fromEntries(empty) as Record<PackedField, Int32Array>;
  let index = 0;
  let prediction = 0;
  let segments = 0;
  /**
   * Writes a part of a sequence as a segment. `pair`: its prompt's segment, and the number of its
   * answer.
   */
  const write = (
    { tokens, counts }: Sequence,
    start: number,
    end: number,
    segment: number,
    pair?: readonly [number, number],
  ): void => {
    for (let position = start; position < end; position += 1, index += 1) {
      fields.tokens[index] = tokens[position]!;
      fields.positions[index] = position;
      fields.segments[index] = segment;
      if (pair !== undefined) fields.prompts[index] = pair[0];
      if (counts[position + 1] === 0) continue;
      const slot = predictsAll ? index : prediction++;
      fields.indices[slot] = index;
      fields.targets[slot] = tokens[position + 1]!;
      fields.mask[slot] = 1;
      if (pair !== undefined) fields.answers[slot] = pair[1];
    }
  };
  for (const [number, sequence] of row.entries()) {
    if (number === 0) write(sequence, 0, shared, 0);
    const start = sequence.rejected === undefined ? shared : sharedLength([sequence]);
    const prompt = start > shared ? (segments += 1) : 0;
    write(sequence, shared, start, prompt);
    for (const [side, each] of sidesOf(sequence).entries())
      write(
        each,
        start,
        each.tokens.length - 1,
        (segments += 1),
        sequence.rejected && [prompt, 2 * number + side],
      );
  }
  return fields;
}
