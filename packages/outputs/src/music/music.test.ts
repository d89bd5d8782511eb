import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Samples } from '../media/media-output.ts';
import { warnOfCopies } from './copies.ts';
import { baseline, measure } from './scores.ts';
import { music } from './index.ts';
import { drums, type Note } from '../../../data/src/media/music/piece.ts';
import { sampleRate, synthesize } from './synthesizer.ts';
import { formatWith, melody, note, pieceOf } from '../../../data/src/media/music/testing.ts';
import { tokensOfPiece } from '../../../data/src/media/music/tokens.ts';

const format = formatWith({ hasDrums: true });
const tokensOf = (notes: readonly Note[]): number[] =>
  tokensOfPiece(pieceOf(notes), format, () => {});
const setOf = (...pieces: (readonly Note[])[]): Samples => ({
  samples: pieces.map(tokensOf),
  labels: pieces.map(() => 0),
});
const moved = (notes: readonly Note[], beats: number, semitones: number): Note[] =>
  notes.map((each) => ({ ...each, start: each.start + beats, pitch: each.pitch + semitones }));

describe('music output', () => {
  test('detects a transposed copy of a passage, ignoring short or trivial ones', () => {
    const known = melody(1, 100);
    const repeated = Array.from({ length: 100 }, (_, index) => note(index, 1, 60 + (index % 3)));
    const warning = (...pieces: Note[][]) =>
      warnOfCopies(setOf(...pieces).samples, setOf(known, repeated).samples, format);
    const quoting = (count: number): Note[] => [
      ...melody(2, 10),
      ...moved(known.slice(20, 20 + count), 0, 3),
    ];
    assert.match(
      warning(melody(3, 100), quoting(50))!,
      /^1 of 2 pieces has .* the longest has 50 notes/,
    );
    assert.equal(warning(quoting(31), repeated, []), undefined);
  });

  test('metrics match hand-computed values; shuffled pitches are less consonant', () => {
    const roots = melody(1, 64).map(({ pitch }, index) => [index, pitch] as const);
    const fifths = roots.flatMap(([beat, pitch]) => [
      note(beat, 1, pitch),
      note(beat, 1, pitch === 71 ? 74 : pitch + 7),
    ]);
    const references = { training: setOf(melody(2, 100)), heldOut: setOf(fifths) };
    const valuesOf = (set: Samples) =>
      Object.fromEntries(measure(set, references, format).map(({ name, value }) => [name, value]));
    assert.deepEqual(valuesOf(references.heldOut), {
      consonance: 100,
      'in key': 100,
      voices: 2,
      density: 128 / 63,
      drums: 0,
      copied: 0,
    });
    assert.equal(
      valuesOf(setOf([note(0, 4, 60), note(0, 3, 64), note(3, 1, 61)]))['consonance'],
      75,
    );
    assert.equal(valuesOf(references.training)['copied'], 100);
    const shuffled = valuesOf(baseline(references, format));
    assert.ok(shuffled['consonance']! < 80 && shuffled['voices'] === 2, JSON.stringify(shuffled));
    assert.ok(Object.values(valuesOf(setOf([]))).every((value) => value === 0));
  });

  test('the synthesizer plays each note at its time and pitch', () => {
    const piece = pieceOf([note(1, 1, 69), note(3, 1, 38, { instrument: drums })], 60);
    const sound = synthesize(piece, 10);
    const during = (from: number, to: number): Float32Array =>
      sound.subarray(from * sampleRate, to * sampleRate);
    const isSilent = (from: number, to: number): boolean =>
      during(from, to).every((level) => level === 0);
    assert.deepEqual(
      [isSilent(0, 1), isSilent(1, 2), isSilent(2.1, 3), isSilent(3, 3.1)],
      [true, false, true, false],
    );
    const periods = during(1, 2).filter(
      (level, index, all) => level > 0 && all[index - 1]! <= 0,
    ).length;
    assert.ok(Math.abs(periods - 440) <= 1, String(periods));
    assert.ok(sound.every((level) => Math.abs(level) < 0.81));
    assert.equal(synthesize(piece, 2).length, 2 * sampleRate);
  });

  test('a piano roll has later notes to the right, and higher ones above', () => {
    const { shape, levels } = music.draw(tokensOf([note(0, 4, 60), note(8, 4, 72)]), format);
    const rowsAt = (x: number): number[] =>
      Array.from({ length: shape[0] }, (_, y) => y).filter(
        (y) => levels[3 * (y * shape[1] + x) + 2]! > 100,
      );
    assert.deepEqual([rowsAt(64), rowsAt(192), rowsAt(320)], [[96, 97], [], [72, 73]]);
  });
});
