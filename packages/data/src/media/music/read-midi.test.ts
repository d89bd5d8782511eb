/**
 * `test/fixtures/music/make.py` wrote the fixtures, with mido. The other files are written byte by
 * byte.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { checkMutations } from '../../../../../test/support/mutations.ts';
import { UnusableSource } from '../medium.ts';
import { drums, type Piece } from './piece.ts';
import { readMidi } from './read-midi.ts';
import { formatWith, note } from './testing.ts';
import { tokensOfPiece } from './tokens.ts';

const fixture = (name: string): Buffer =>
  readFileSync(new URL(`../../../../../test/fixtures/music/${name}`, import.meta.url));
const band = fixture('band.mid');
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

function chunk(name: string, body: Buffer, length = body.length): Buffer {
  return Buffer.concat([Buffer.from(name), hex(length.toString(16).padStart(8, '0')), body]);
}

/** Tracks in hexadecimal, without their ends. By default of format 1, with 16 ticks a beat. */
const fileOf = (tracks: readonly string[], { layout = '0001', division = '0010' } = {}): Buffer =>
  Buffer.concat([
    chunk('MThd', hex(`${layout} 000${tracks.length} ${division}`)),
    ...tracks.map((track) => chunk('MTrk', hex(`${track} 00ff2f00`))),
  ]);

function read(file: Buffer): Piece & { readonly remarks: string[] } {
  const remarks: string[] = [];
  return { ...readMidi(file, (predicate) => void remarks.push(predicate)), remarks };
}

const spans = (file: Buffer): number[][] =>
  read(file).notes.map(({ start, length }) => [start, start + length]);

describe('MIDI reader', () => {
  test("reads notes, instruments, pedal, tempo and meter from mido's formats 0 and 1", () => {
    for (const file of [band, fixture('band-format0.kar')]) {
      const { notes, ...rest } = read(file);
      assert.deepEqual(notes, [
        // The pedal holds a note until its key is struck again, or the pedal rises.
        note(0, 2, 60, { velocity: 40 }),
        note(0, 1 / 3, 36, { instrument: 33 }),
        note(0, 0, 36, { instrument: drums }),
        note(1 / 3, 1 - 1 / 3, 43, { instrument: 33 }),
        note(1, 2, 64),
        note(1.5, 0, 38, { instrument: drums }),
        note(2, 1, 60, { velocity: 120 }),
        note(3, 1, 67),
      ]);
      assert.deepEqual(rest, {
        tempos: [
          { start: 0, value: 100 },
          { start: 3, value: 60 },
        ],
        meters: [{ start: 0, value: 3 }],
        remarks: ['have lyrics, which are left out', 'bend notes, which is left out'],
      });
    }
  });

  test('tolerates wrappers, unknown chunks, padding and wrong track lengths', () => {
    const withLength = (change: number): Buffer => {
      const file = Buffer.from(band);
      file.writeUInt32BE(file.readUInt32BE(18) + change, 18);
      return file;
    };
    const files = {
      riff: Buffer.concat([
        Buffer.from('RIFF\0\0\0\0RMIDdata\0\0\0\0'),
        band,
        Buffer.from('LIST\x04\0\0\0INFO'),
      ]),
      macBinary: Buffer.concat([Buffer.alloc(128), band]),
      unknownChunk: Buffer.concat([
        band.subarray(0, 14),
        chunk('XFIH', hex('010203')),
        band.subarray(14),
      ]),
      padded: Buffer.concat([band, Buffer.alloc(50, 0x1a)]),
      shorter: withLength(-3),
      longer: withLength(9),
      endless: withLength(2e9),
    };
    for (const [name, file] of Object.entries(files))
      assert.deepEqual(read(file), read(band), name);
  });

  test('reads SMPTE time as seconds, ignoring the tempo', () => {
    // 25 frames of 4 ticks: the note lasts from 0.5 to 1.5 s.
    const file = fileOf(['00ff5103 0f4240 32903c50 64803c00'], { division: 'e704' });
    assert.deepEqual([spans(file), read(file).tempos], [[[1, 3]], [{ start: 0, value: 120 }]]);
  });

  test('ends overlapping and unreleased notes as a synthesizer would', () => {
    const cases: Record<string, [Buffer, string]> = {
      'struck again before its release': [
        fileOf(['00903c50 10903c50 00803c00 10803c00']),
        '0,1 1,2',
      ],
      'two tracks in unison on one channel': [
        fileOf(['00903c50 20803c00', '00903c50 10803c00']),
        '0,2 0,1',
      ],
      'released by another track': [fileOf(['00903c50', '10803c00']), '0,1'],
      'all notes off': [fileOf(['00903c50 003e50 10b07b00 10b07b00']), '0,1 0,1'],
      'the pedal of another track': [fileOf(['00b0407f 30b04000', '00903c50 10803c00']), '0,3'],
      'the pedal of another port': [
        fileOf(['00ff210101 00b0407f 30b04000', '00903c50 10803c00']),
        '0,1',
      ],
      'patterns of format 2': [
        fileOf(['00903c50 10803c00', '00903e50 10803e00'], { layout: '0002' }),
        '0,1 1,2',
      ],
    };
    for (const [name, [file, wanted]] of Object.entries(cases))
      assert.equal(spans(file).join(' '), wanted, name);
    const hanging = fileOf(['00903c50 10903e50 10803e00']);
    assert.equal(spans(hanging).join(' '), '0,2 1,2');
    assert.match(read(hanging).remarks.join(), /never end/);
  });

  test('detects drum channels from GS, XG and General MIDI 2 messages', () => {
    const instrumentAfter = (messages: string): number =>
      read(fileOf([`${messages} 009a2650 108a2600`])).notes[0]!.instrument;
    assert.equal(instrumentAfter('00f00a 41104212 401a15 02 0f f7 00ba0000'), drums);
    assert.equal(instrumentAfter('00f008 43104c00007e00f7 00ba007f'), drums);
    assert.equal(instrumentAfter('00ba0078'), drums);
    assert.equal(instrumentAfter('00ba0078 00ba0079 00ca05'), 5);
    // Without XG, bank 127 has the instruments of the MT-32.
    assert.equal(instrumentAfter('00ba007f 00ca05'), 5);
  });

  test('a truncated file is rejected or read partially with a warning', () => {
    const whole = new Set(read(band).notes.map(({ start, pitch }) => `${start} ${pitch}`));
    let usable = 0;
    for (let length = 0; length < band.length; length += 1) {
      try {
        const { notes, remarks } = read(band.subarray(0, length));
        assert.match(remarks.join(), /cut off/);
        assert.ok(notes.every(({ start, pitch }) => whole.has(`${start} ${pitch}`)));
        usable += 1;
      } catch (error) {
        assert.ok(
          error instanceof UnusableSource && usable === 0,
          `${length} bytes: ${String(error)}`,
        );
      }
    }
    assert.ok(usable > band.length / 2);
  });

  test('says why a file is unusable', () => {
    const cases: [Buffer, RegExp][] = [
      [Buffer.alloc(0), /is empty/],
      [Buffer.from('<html>Not found</html>'), /not a MIDI file/],
      [fileOf(['00ff5103 0f4240']), /no notes/],
      [fileOf(['00903c50'], { division: '0000' }), /no valid time division/],
      [
        Buffer.concat([band, ...Array<Buffer>(2000).fill(chunk('MTrk', hex('00ff2f00')))]),
        /more than 1024 tracks/,
      ],
      [fileOf(['00903c50', '0090bc50']), /track 2 is damaged/],
    ];
    for (const [file, message] of cases) assert.throws(() => read(file), { message });
  });

  test('a corrupt file is rejected or yields a bounded number of valid tokens', () => {
    const format = formatWith({
      hasDrums: true,
      instruments: [0, 33],
      tempo: { usual: 120, varies: true },
    });
    return checkMutations(
      [band],
      (file) => {
        const tokens = tokensOfPiece(read(file), format, () => {});
        assert.ok(tokens.length < 5000);
        assert.ok(tokens.every((token) => Number.isInteger(token) && token >= 0));
        return tokens;
      },
      { Refusal: UnusableSource, runs: 2000 },
    );
  });
});
