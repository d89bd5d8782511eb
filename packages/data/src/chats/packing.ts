/**
 * Packs sequences into rows of one length. Each has a segment of its own, by which attention keeps them apart. What all of them begin with,
 * such as the system prompt, stands once at the start of each row, as segment 0, and is computed once.
 */
import type { Sequence } from './sequences.ts';

export interface RowSize {
  /** Tokens in a row. The last token of a sequence takes no room, since it is only predicted. */
  readonly length: number;
  /** The most tokens that count in a row. Logits are computed for this many. */
  readonly predictions: number;
}

/** The fields of a row. The first three have `length` elements, the others `predictions`. */
export const packedFields = ['tokens', 'positions', 'segments', 'indices', 'targets', 'mask'] as const;
export type PackedField = (typeof packedFields)[number];

export interface Packed {
  /** The number of tokens that all sequences begin with. */
  readonly shared: number;
  readonly rows: readonly (readonly Sequence[])[];
}

export const countOf = ({ counts }: Sequence): number => counts.reduce((sum, each) => sum + each, 0);

/** The longest beginning of a sequence that fits a row and ends with a token that counts. Undefined if there is none. */
export function cutToFit(sequence: Sequence, { length, predictions }: RowSize): Sequence | undefined {
  const { tokens, counts } = sequence;
  let [end, counted] = [0, 0];
  for (let index = 1; index < tokens.length && index <= length && counted < predictions; index += 1)
    if (counts[index] === 1) [end, counted] = [index + 1, counted + 1];
  if (end === tokens.length) return sequence;
  return end === 0 ? undefined : { tokens: tokens.subarray(0, end), counts: counts.subarray(0, end) };
}

/** The number of tokens that all sequences begin with, before any token from which one that counts is predicted. */
export function sharedLength(sequences: readonly Sequence[]): number {
  const first = sequences[0]?.tokens ?? [];
  let shared = first.length;
  for (const { tokens, counts } of sequences) {
    let same = 0;
    while (same < shared && tokens[same] === first[same] && counts[same + 1] === 0) same += 1;
    shared = same;
  }
  return shared;
}

/** Room for predictions in rows of this length: a quarter more than an average row needs, and enough for any one sequence. */
export function predictionsFor(sequences: readonly Sequence[], length: number): number {
  const shared = sharedLength(sequences);
  let [most, counted, tokens] = [1, 0, 0];
  for (const sequence of sequences) {
    const count = countOf(sequence);
    most = Math.max(most, count);
    counted += count;
    tokens += sequence.tokens.length - 1 - shared;
  }
  const usual = (1.25 * (length - shared) * counted) / Math.max(1, tokens);
  return Math.min(length, Math.ceil(Math.max(most, usual) / 8) * 8);
}

/** Best fit, longest first. Each sequence must fit a row by itself. */
export function pack(sequences: readonly Sequence[], { length, predictions }: RowSize): Packed {
  const shared = sharedLength(sequences);
  const rows: Sequence[][] = [];
  type OpenRow = { readonly row: Sequence[]; predictionsLeft: number };
  /** Rows by the number of tokens that they have room for. */
  const open = Array.from({ length: length + 1 }, (): OpenRow[] => []);
  for (const sequence of sequences.toSorted((left, right) => right.tokens.length - left.tokens.length)) {
    const [size, count] = [sequence.tokens.length - 1 - shared, countOf(sequence)];
    let room = size;
    while (room < length - shared && (open[room]!.at(-1)?.predictionsLeft ?? 0) < count) room += 1;
    const found = room < length - shared ? open[room]!.pop()! : { row: [], predictionsLeft: predictions };
    if (found.row.length === 0) rows.push(found.row);
    found.row.push(sequence);
    found.predictionsLeft -= count;
    open[room - size]!.push(found);
  }
  return { shared, rows };
}

/** The fields of one row. With `predictsAll`, the predictions lie at the indices of their tokens, and `indices` is not needed. */
export function fieldsOfRow(
  row: readonly Sequence[],
  shared: number,
  size: RowSize,
  predictsAll: boolean,
): Record<PackedField, Int32Array> {
  const empty = packedFields.map((name, index) => [name, new Int32Array(index < 3 ? size.length : size.predictions)]);
  const fields = Object.fromEntries(empty) as Record<PackedField, Int32Array>;
  let [index, prediction] = [0, 0];
  for (const [number, { tokens, counts }] of row.entries())
    for (let position = number === 0 ? 0 : shared; position < tokens.length - 1; position += 1, index += 1) {
      fields.tokens[index] = tokens[position]!;
      fields.positions[index] = position;
      fields.segments[index] = position < shared ? 0 : number + 1;
      if (counts[position + 1] === 0) continue;
      const place = predictsAll ? index : prediction++;
      fields.indices[place] = index;
      fields.targets[place] = tokens[position + 1]!;
      fields.mask[place] = 1;
    }
  return fields;
}
