import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { marks, type MusicFormat, vocabularyOf } from './format.ts';
import { atDefaultTempo, drums, isPitched, type Note, type Piece } from './piece.ts';
import { readMidi } from './read-midi.ts';
import { formatWith, note, pieceOf } from './testing.ts';
import { pieceOfTokens, tokensOfPiece } from './tokens.ts';
import { writeMidi } from './write-midi.ts';

const instruments = [0, 24, 33];
const rich = (grid: number | undefined): MusicFormat =>
  formatWith({
    grid,
    hasDrums: true,
    instruments,
    velocity: { usual: 80, varies: true },
    tempo: { usual: 120, varies: true },
  });
const throughFile = (piece: Piece, stepsPerBeat: number): Piece =>
  readMidi(Buffer.from(writeMidi(piece, stepsPerBeat)), () => {});

/** What a file with this piece becomes, as tokens, and then as a file again. */
function learned(piece: Piece, format: MusicFormat): Piece & { readonly remarks: string[] } {
  const remarks: string[] = [];
  const tokens = tokensOfPiece(
    throughFile(piece, 480),
    format,
    (predicate) => void remarks.push(predicate),
  );
  return { ...throughFile(pieceOfTokens(tokens, format), format.stepsPerBeat), remarks };
}

const ticks = (least: number, most: number) =>
  fc.integer({ min: least, max: most }).map((tick) => tick / 480);
const anyNote = fc.record({
  start: ticks(0, 12 * 480),
  length: ticks(1, 7 * 480),
  pitch: fc.nat(127),
  velocity: fc.integer({ min: 1, max: 127 }),
  instrument: fc.constantFrom(...instruments, drums),
});
const nameOf = ({ instrument, pitch }: Note): string => `${instrument} ${pitch}`;

describe('music tokens', () => {
  test('a MIDI round trip preserves timing, length, velocity and tempo within tolerance', () => {
    const bpm = fc.integer({ min: 60, max: 240 });
    const grids = fc.constantFrom(4, 8, 12, 24, undefined);
    const property = fc.property(
      fc.uniqueArray(anyNote, { selector: nameOf, maxLength: 30 }),
      bpm,
      bpm,
      grids,
      (others, first, second, grid) => {
        const format = rich(grid);
        const notes = [note(0, 1, 60), ...others.filter((each) => nameOf(each) !== '0 60')];
        const piece = {
          ...pieceOf(notes, first, 3),
          tempos: [
            { start: 0, value: first },
            { start: 6, value: second },
          ],
        };
        const found = learned(piece, format);
        const halfStep = 0.5 / format.stepsPerBeat + 1e-4;
        assert.equal(found.notes.length, notes.length);
        for (const wanted of (format.hasGrid ? piece : atDefaultTempo(piece)).notes) {
          const { start, length, velocity } = found.notes.find(
            (each) => nameOf(each) === nameOf(wanted),
          )!;
          assert.ok(
            Math.abs(start - wanted.start) <= halfStep && Math.abs(velocity - wanted.velocity) <= 8,
          );
          if (isPitched(wanted))
            assert.ok(
              Math.abs(length - wanted.length) <=
                2 * halfStep + (wanted.length + 2 * halfStep) / 16,
            );
          const tempo = found.tempos.findLast((change) => change.start <= start)!.value;
          assert.ok(
            Math.abs(tempo / (!format.hasGrid ? 120 : start < 6 ? first : second) - 1) <= 0.03,
          );
        }
      },
    );
    fc.assert(property, { numRuns: 100 });
  });

  test('any token sequence is written as a MIDI file with all its notes', () => {
    const format = formatWith({
      hasDrums: true,
      instruments: Array.from({ length: 128 }, (_, program) => program),
    });
    const listed = ({ notes }: Piece): string[] =>
      notes
        .map((each) => `${nameOf(each)} ${each.start} ${isPitched(each) && each.length}`)
        .toSorted();
    const { pitch, wait } = format.tokens;
    const token = fc.oneof(
      fc.integer({ min: 1, max: vocabularyOf(format) - 1 }),
      fc.constantFrom(pitch.first + 60, pitch.first + 62, wait.first + 15, marks.bar),
    );
    const property = fc.property(fc.array(token, { maxLength: 300, size: 'max' }), (tokens) => {
      const piece = pieceOfTokens([pitch.first, ...tokens], format);
      assert.deepEqual(listed(throughFile(piece, 4)), listed(piece));
    });
    fc.assert(property, { numRuns: 50 });
  });

  test('triplets, upbeats and changes of meter are kept, and empty bars at the start are not', () => {
    const notes = [
      note(11, 1, 67),
      note(12, 1 / 3, 60),
      note(12 + 1 / 3, 2 / 3, 62),
      note(15.5, 4, 64),
      note(19, 1, 65),
    ];
    const found = learned(
      {
        ...pieceOf(notes),
        meters: [
          { start: 0, value: 4 },
          { start: 12, value: 3.5 },
        ],
      },
      formatWith({ grid: 12 }),
    );
    const inSteps = (all: readonly Note[], from: number): number[] =>
      all
        .flatMap(({ start, length }) => [start - from, length])
        .map((beats) => Math.round(1200 * beats));
    assert.deepEqual(inSteps(found.notes, 0), inSteps(notes, 8));
    assert.deepEqual(
      [found.meters, found.remarks],
      [
        [
          { start: 0, value: 4 },
          { start: 4, value: 3.5 },
        ],
        [],
      ],
    );
  });

  test('warns once for each feature that the format cannot keep', () => {
    const remarksOn = (other: Note, bpm = 120): string =>
      learned(pieceOf([note(0, 1, 60), other, other], bpm), formatWith()).remarks.join('; ');
    assert.equal(remarksOn(note(1.01, 1, 62, { velocity: 85 }), 122), '');
    assert.match(remarksOn(note(1 / 3, 1, 62)), /^have notes between the 4 steps of a beat[^;]*$/);
    assert.match(remarksOn(note(1, 1, 38, { instrument: drums })), /^have drums[^;]*$/);
    assert.match(remarksOn(note(1, 1, 62, { instrument: 40 })), /^have instruments[^;]*$/);
    assert.match(remarksOn(note(1, 1, 62, { velocity: 30 })), /^have velocities[^;]*$/);
    assert.match(remarksOn(note(1, 1, 62), 90), /^have tempos[^;]*$/);
    assert.match(remarksOn(note(1, 17, 62)), /^have very long notes[^;]*$/);
    assert.match(remarksOn(note(10_001, 1, 62)), /^have long silences[^;]*$/);
    assert.equal(
      learned(pieceOf([note(0, 1, 60), note(10_001, 1, 62)]), formatWith()).notes[1]!.start,
      17,
    );
  });

  test('an unknown instrument maps to another of its family', () => {
    const format = formatWith({ instruments: [24, 32] });
    assert.equal(
      learned(pieceOf([note(0, 1, 60, { instrument: 31 })]), format).notes[0]!.instrument,
      24,
    );
  });
});
