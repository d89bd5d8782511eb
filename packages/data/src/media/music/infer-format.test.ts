import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { formatForPieces } from './infer-format.ts';
import { music } from './music.ts';
import { drums, type Note } from './piece.ts';
import { melody, note, pieceOf } from './testing.ts';

const chosen = (notes: readonly Note[], settings = {}) =>
  formatForPieces([pieceOf(notes, 90)], { ...music.settings, ...settings });
const at = (startOf: (index: number) => number): Note[] =>
  Array.from({ length: 240 }, (_, index) => note(startOf(index), 0.25, 60));

describe('music format inference', () => {
  test('picks the coarsest time grid that fits, and none for live performances', () => {
    const gridOf = (notes: readonly Note[], settings = {}) => {
      const { hasGrid, stepsPerBeat } = chosen(notes, settings).format;
      return hasGrid && stepsPerBeat;
    };
    assert.deepEqual(
      [2, 4, 8, 3, 6].map((parts) => gridOf(at((index) => index / parts))),
      [4, 4, 8, 12, 12],
    );
    assert.equal(gridOf([...at((index) => index / 8), ...at((index) => index / 3)]), 24);
    assert.equal(gridOf(at((index) => index / 4 + 0.01 * (index % 3))), 4, 'a little unevenness');
    assert.equal(gridOf(at((index) => 0.3719 * index)), false);
    assert.deepEqual(
      [gridOf(melody(1, 9), { grid: 'none' }), gridOf(melody(1, 9), { grid: '6' })],
      [false, 6],
    );
  });

  test('tokenizes only the attributes that vary, and lists them', () => {
    const plain = chosen(melody(1, 20).map((each) => ({ ...each, instrument: 52, velocity: 70 })));
    assert.match(
      plain.summary,
      /4 steps a beat, with 1 instrument, no drums, one velocity and 90 beats a minute/,
    );
    assert.deepEqual(plain.format.usual, { length: 1, velocity: 70, instrument: 52, tempo: 90 });
    const band = [
      note(0, 1, 40, { instrument: 33, velocity: 110 }),
      note(0, 1, 36, { instrument: drums }),
    ];
    const { summary } = formatForPieces(
      [pieceOf(melody(1, 20), 90), pieceOf(band, 140)],
      music.settings,
    );
    assert.match(summary, /2 instruments, drums, 8 levels of velocity and changing tempos/);
  });

  test('wrong settings are refused by name', () => {
    for (const [name, value] of Object.entries({ grid: 'fine', context: 1.5, transpositions: 0 }))
      assert.throws(() => chosen(melody(1, 4), { [name]: value }), {
        code: 'usage',
        message: new RegExp(`^--set ${name}=${value}: `),
      });
  });
});
