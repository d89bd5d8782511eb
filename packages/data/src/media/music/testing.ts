/** Pieces and formats for tests. */
import { sequence } from '@lockstep/shared';
import { type Choices, formatOf, type MusicFormat } from './format.ts';
import type { Note, Piece } from './piece.ts';
import { writeMidi } from './write-midi.ts';

export const note = (
  start: number,
  length: number,
  pitch: number,
  more: Partial<Note> = {},
): Note => ({
  start,
  length,
  pitch,
  velocity: 80,
  instrument: 0,
  ...more,
});

export const pieceOf = (notes: readonly Note[], bpm = 120, beatsPerBar = 4): Piece => ({
  notes: notes.toSorted((a, b) => a.start - b.start),
  tempos: [{ start: 0, value: bpm }],
  meters: [{ start: 0, value: beatsPerBar }],
});

/** A random melody of eighth notes in C major. */
export function melody(seed: number, count: number): Note[] {
  const next = sequence(seed, 0, 0, 0);
  return Array.from({ length: count }, (_, index) =>
    note(index / 2, 0.5, [60, 62, 64, 65, 67, 69, 71, 72][next() % 8]!),
  );
}

export const melodyFile = (seed: number, count = 100): Uint8Array =>
  writeMidi(pieceOf(melody(seed, count)), 4);

/** By default: sixteenths, and no attribute but the length. */
export const formatWith = (choices: Partial<Choices> = {}): MusicFormat =>
  formatOf({
    context: 64,
    transpositions: 12,
    grid: 4,
    hasDrums: false,
    instruments: [0],
    velocity: { usual: 80, varies: false },
    tempo: { usual: 120, varies: false },
    ...choices,
  });
