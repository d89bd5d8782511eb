/** Which tokens a run has for music, and what each stands for. */
import type { MediumFormat } from '@lockstep/shared';
import { defaultBpm } from './piece.ts';

/** Tokens without a value. `end` also fills a window behind a short piece. */
export const marks = { end: 0, start: 1, bar: 2 } as const;

/**
 * `pitch` and `drum` play a note, and `wait` moves time on. Each of the others holds for all notes
 * until the next of its kind.
 */
export const tokenKinds = [
  'wait',
  'pitch',
  'drum',
  'length',
  'velocity',
  'instrument',
  'tempo',
] as const;
export type TokenKind = (typeof tokenKinds)[number];
export type Attribute = Exclude<TokenKind, 'wait' | 'pitch' | 'drum'>;

/**
 * The tokens from `first` on stand for these values, which rise. Waits and lengths are in steps.
 */
export interface TokenRange {
  readonly first: number;
  readonly values: readonly number[];
}

export interface MusicFormat extends MediumFormat {
  readonly kind: 'music';
  /** The tokens that a model sees at once. A sample has one more. */
  readonly context: number;
  /** In how many keys each piece is trained. */
  readonly transpositions: number;
  /**
   * Whether time is counted in the beats and bars of the files. If not, a step is
   * `performedStepMs`, at `defaultBpm`.
   */
  readonly hasGrid: boolean;
  readonly stepsPerBeat: number;
  /** A kind has no values if the data does not vary in it. */
  readonly tokens: Readonly<Record<TokenKind, TokenRange>>;
  /** The attributes of notes before the first token of their kind. */
  readonly usual: Readonly<Record<Attribute, number>>;
}

export const performedStepMs = 10;
/** The longest note, and the longest time from one note to the next, beside the rest of a bar. */
export const longestNoteBeats = 16;
export const longestRestBeats = 32;

/** The parts of a format that depend on the data. */
export interface Choices extends Pick<MusicFormat, 'context' | 'transpositions'> {
  /** Steps a beat, or undefined for music that is timed in seconds. */
  readonly grid: number | undefined;
  readonly hasDrums: boolean;
  readonly instruments: readonly number[];
  readonly velocity: { readonly usual: number; readonly varies: boolean };
  readonly tempo: { readonly usual: number; readonly varies: boolean };
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

/**
 * The marks of a metronome, from 30 to 464 beats a minute. No tempo between them is 3 % from the
 * nearest.
 */
const tempoMarks = [0.5, 1, 2, 4].flatMap((factor) =>
  [60, 63, 66, 69, 72, 76, 80, 84, 88, 92, 96, 100, 104, 108, 112, 116].map(
    (mark) => factor * mark,
  ),
);

/**
 * The lengths of notes: every step up to 16, and then ever larger parts of a beat, so that no
 * length is rounded by more than a 16th of it.
 */
function lengthsFor(stepsPerBeat: number): number[] {
  const units = upTo(2 * stepsPerBeat + 1).filter(
    (unit) => stepsPerBeat % unit === 0 || unit === 2 * stepsPerBeat,
  );
  const lengths = [1];
  for (let last = 1; last < longestNoteBeats * stepsPerBeat; lengths.push(last))
    last += units.findLast((unit) => 8 * unit <= last && last % unit === 0) ?? 1;
  return lengths;
}

export function formatOf({
  context,
  transpositions,
  grid,
  hasDrums,
  instruments,
  velocity,
  tempo,
}: Choices): MusicFormat {
  const hasGrid = grid !== undefined;
  const stepsPerBeat = grid ?? 60_000 / defaultBpm / performedStepMs;
  // Players shade their notes more finely than scores do.
  const velocityStep = hasGrid ? 16 : 8;
  const values: Record<TokenKind, readonly number[]> = {
    wait: upTo((hasGrid ? 4 : 2) * stepsPerBeat).map((index) => index + 1),
    pitch: upTo(128),
    drum: hasDrums ? upTo(128) : [],
    length: lengthsFor(stepsPerBeat),
    velocity: velocity.varies
      ? upTo(128 / velocityStep).map((level) => (level + 0.5) * velocityStep)
      : [],
    instrument: instruments.length > 1 ? instruments : [],
    tempo: hasGrid && tempo.varies ? tempoMarks : [],
  };
  let next = Object.keys(marks).length;
  const ranges = tokenKinds.map((kind) => [
    kind,
    { first: (next += values[kind].length) - values[kind].length, values: values[kind] },
  ]);
  return {
    kind: 'music',
    context,
    transpositions,
    hasGrid,
    stepsPerBeat,
    tokens: Object.fromEntries(ranges) as MusicFormat['tokens'],
    usual: {
      length: 1,
      velocity: velocity.usual,
      instrument: instruments[0] ?? 0,
      tempo: hasGrid ? tempo.usual : defaultBpm,
    },
  };
}

export const vocabularyOf = ({ tokens }: MusicFormat): number =>
  tokenKinds.reduce((sum, kind) => sum + tokens[kind].values.length, Object.keys(marks).length);

export const isOf = ({ first, values }: TokenRange, token: number): boolean =>
  token >= first && token < first + values.length;

/** The value that is nearest to a number; the lower of two. */
export const nearest = (values: readonly number[], wanted: number): number =>
  values.reduce((best, value) =>
    Math.abs(value - wanted) < Math.abs(best - wanted) ? value : best,
  );
