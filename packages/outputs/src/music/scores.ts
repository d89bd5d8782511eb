/**
 * Measures of pieces that do not depend on their length, so that generated ones can be compared
 * with windows of real ones.
 */
import {
  isOf,
  isPitched,
  type MusicFormat,
  type Note,
  pieceOfTokens,
  type Sample,
} from '@lockstep/data/media';
import { sequence } from '@lockstep/shared';
import type { Measure, References, Samples } from '../media/media-output.ts';
import { copiedNotes, passageNotes } from './copies.ts';

export { warnOfCopies } from './copies.ts';

/** Semitones, without octaves: unison, thirds, fourth, fifth and sixths. */
const consonant = new Set([0, 3, 4, 5, 7, 8, 9]);
const majorScale = new Set([0, 2, 4, 5, 7, 9, 11]);

const sum = (values: readonly number[]): number =>
  values.reduce((total, value) => total + value, 0);
const ratio = (part: number, whole: number): number => (whole === 0 ? 0 : part / whole);
const spanOf = (notes: readonly Note[]): number =>
  (notes.at(-1)?.start ?? 0) - (notes[0]?.start ?? 0);

/** A measure that is best where real music has it. */
const typical = (name: string, value: number, unit: string, method: string): Measure => ({
  name,
  value,
  unit,
  method: `${method} Best near the held-out pieces.`,
});

export function measure(
  { samples }: Samples,
  { training }: References,
  format: MusicFormat,
): Measure[] {
  const pieces = samples.map((sample) => pieceOfTokens(sample, format).notes);
  const pitched = pieces.map((notes) => notes.filter(isPitched));
  const count = pieces.flat().length;
  const pitchedCount = pitched.flat().length;
  const passages = pitched.flatMap(passagesOf);
  const pairs = pitched.map(pairBeats);
  const beats = sum(pieces.map(spanOf));
  const [unit, unitBeats] = format.hasGrid ? ['beat', 1] : ['second', 2];
  const consonance =
    100 * ratio(sum(pairs.map(([good]) => good)), sum(pairs.map(([, all]) => all)));
  const inKey = 100 * ratio(sum(passages.map(notesInKey)), passages.length * passageNotes);
  const instruments = ratio(sum(passages.map(instrumentsIn)), passages.length);
  const ofBands = {
    drum: typical(
      'drums',
      100 * ratio(count - pitchedCount, count),
      '%',
      'The share of drums among the notes.',
    ),
    instrument: typical(
      'instruments',
      instruments,
      'a passage',
      `Different instruments among ${passageNotes} notes.`,
    ),
  };
  return [
    typical(
      'consonance',
      consonance,
      '%',
      'Unisons, thirds, fourths, fifths and sixths, of the time that two notes sound together.',
    ),
    typical(
      'in key',
      inKey,
      '%',
      `Notes in the major scale that fits each passage of ${passageNotes} best.`,
    ),
    typical(
      'voices',
      ratio(sum(pitched.map(soundingBeats)), beats),
      'notes',
      'The mean number that sound at once, without drums.',
    ),
    typical(
      'density',
      unitBeats * ratio(count, beats),
      `notes a ${unit}`,
      'Notes that begin, with drums.',
    ),
    ...(['drum', 'instrument'] as const)
      .filter((kind) => format.tokens[kind].values.length > 0)
      .map((kind) => ofBands[kind]),
    {
      name: 'copied',
      value: 100 * ratio(sum(copiedNotes(samples, training.samples, format).flat()), pitchedCount),
      unit: '%',
      method: `Notes in passages of ${passageNotes} or more that the training data has, in any key. Lower is better.`,
    },
  ];
}

const passagesOf = (notes: readonly Note[]): Note[][] =>
  Array.from({ length: Math.floor(notes.length / passageNotes) }, (_, index) =>
    notes.slice(index * passageNotes, (index + 1) * passageNotes),
  );

const instrumentsIn = (notes: readonly Note[]): number =>
  new Set(notes.map(({ instrument }) => instrument)).size;

const notesInKey = (notes: readonly Note[]): number =>
  Math.max(
    ...Array.from(
      { length: 12 },
      (_, shift) => notes.filter(({ pitch }) => majorScale.has((pitch + shift) % 12)).length,
    ),
  );

/** Sums the lengths of all notes, up to the start of the last one, where a window is cut. */
const soundingBeats = (notes: readonly Note[]): number =>
  sum(notes.map(({ start, length }) => Math.min(length, notes.at(-1)!.start - start)));

/** Sums the time for which pairs of notes sound together. */
function pairBeats(notes: readonly Note[]): readonly [consonant: number, all: number] {
  let good = 0;
  let all = 0;
  let sounding: Note[] = [];
  for (const note of notes) {
    sounding = sounding.filter(({ start, length }) => start + length > note.start);
    for (const { start, length, pitch } of sounding) {
      const beats = Math.min(note.length, start + length - note.start);
      all += beats;
      if (consonant.has(Math.abs(pitch - note.pitch) % 12)) good += beats;
    }
    sounding.push(note);
  }
  return [good, all];
}

/** Shuffles the pitches of real windows, and keeps their rhythm. */
export function baseline(
  { training, heldOut }: References,
  { tokens }: MusicFormat,
): Samples & { readonly name: string } {
  const { samples, labels } = heldOut.samples.length > 0 ? heldOut : training;
  const shuffled = (sample: Sample, number: number): Sample => {
    const next = sequence(0, 0, number, 0);
    const pitches = Array.from(sample).filter((token) => isOf(tokens.pitch, token));
    return Array.from(sample, (token) =>
      isOf(tokens.pitch, token) ? pitches.splice(next() % pitches.length, 1)[0]! : token,
    );
  };
  return { name: 'shuffled pitches', samples: samples.map(shuffled), labels };
}
