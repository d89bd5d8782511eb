import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { joinRows } from '@lockstep/shared';
import type { Audio } from './decoders/audio.ts';
import { lengthOf, soundFormat } from './format.ts';
import { piecesOf } from './pieces.ts';
import { resample } from './resample.ts';
import { all, amplitudeOf, differenceOf, tone } from './testing.ts';

const format = soundFormat(8000, 0.5);
const length = lengthOf(format);
const lead = 240;
const silence = (seconds: number, rate = 8000): Float32Array =>
  new Float32Array(Math.round(seconds * rate));

async function cut(channels: readonly Float32Array[], rate = 8000, partLength = 5000) {
  async function* parts(): AsyncGenerator<Audio> {
    for (let at = 0; at < channels[0]!.length; at += partLength)
      yield { rate, channels: channels.map((each) => each.subarray(at, at + partLength)) };
  }
  const remarks = new Set<string>();
  return {
    pieces: await all(piecesOf(parts(), format, (remark) => remarks.add(remark))),
    remarks: [...remarks].join('; '),
  };
}

describe('audio clips', () => {
  test("resampling keeps a tone's phase and removes tones above Nyquist", () => {
    for (const [from, to] of [
      [44_100, 22_050],
      [48_000, 22_050],
      [8000, 22_050],
      [11_025, 8000],
      [192_000, 8000],
    ] as const) {
      const middle = (hertz: number): Float32Array =>
        resample(tone(hertz, 0.08, from), from / 25, 200, from, to);
      assert.ok(
        differenceOf(middle(3000), tone(3000, 0.08, to).subarray(to / 25)) < 1e-3,
        `${from} to ${to}`,
      );
      if (from > to)
        assert.ok(differenceOf(middle(0.53 * to), silence(1)) < 1e-3, `${from} to ${to} aliases`);
    }
  });

  test('a clip starts just before the onset, for any silence, offset and rate', async () => {
    for (const [before, offset, rate] of [
      [0, 0, 8000],
      [1.5, 0.3, 8000],
      [9.9, -0.2, 8000],
      [0.01, 0, 44_100],
    ] as const) {
      const recording = joinRows([
        silence(before, rate),
        tone(500, 0.2, rate),
        silence(2, rate),
      ]).map((value) => value + offset);
      const { pieces, remarks } = await cut([recording], rate);
      assert.deepEqual([pieces.map((each) => each.length), remarks], [[length], '']);
      assert.ok(Math.abs(pieces[0]!.findIndex((value) => Math.abs(value) > 0.1) - lead) <= 1);
      assert.ok(
        Math.abs(amplitudeOf(pieces[0]!.subarray(lead, lead + 1600), 500, 8000) - 0.5) < 0.01,
      );
      assert.ok(differenceOf(pieces[0]!.subarray(lead + 1700), silence(1)) < 1e-3);
    }
  });

  test('each sound of a long recording becomes one clip, regardless of chunking', async () => {
    const pauses = fc.array(fc.integer({ min: 5, max: 110 }), { minLength: 2, maxLength: 5 });
    const property = fc.asyncProperty(
      pauses,
      fc.integer({ min: 500, max: 100_000 }),
      async (tenths, partLength) => {
        const sounds = tenths.map((_, index) => tone(500 * (index + 1), 0.3, 8000));
        const { pieces, remarks } = await cut(
          [joinRows(sounds.flatMap((sound, index) => [silence(tenths[index]! / 10), sound]))],
          8000,
          partLength,
        );
        assert.deepEqual(
          [pieces.length, remarks],
          [sounds.length, 'are longer than 0.51 s, and are cut into pieces'],
        );
        for (const [index, sound] of sounds.entries())
          assert.ok(differenceOf(pieces[index]!.subarray(lead - 1), sound) < 1e-3);
      },
    );
    await fc.assert(property, { numRuns: 15 });
  });

  test('a continuous sound is cut into clips while still being read', async () => {
    let seconds = 0;
    async function* drone(): AsyncGenerator<Audio> {
      for (const second = tone(500, 1, 8000); seconds < 35; seconds += 1)
        yield { rate: 8000, channels: [second] };
    }
    let count = 0;
    for await (const piece of piecesOf(drone(), format, () => {})) {
      assert.ok(seconds <= (count * (length - lead)) / 8000 + 11);
      assert.ok(amplitudeOf(piece, 500, 8000) > 0.25);
      count += 1;
    }
    assert.equal(count, Math.round((35 * 8000) / (length - lead)));
  });

  test('a short remainder does not become its own clip', async () => {
    const { pieces, remarks } = await cut([tone(500, 0.6, 8000)]);
    assert.deepEqual(
      [pieces.length, remarks],
      [1, 'are a little longer than 0.51 s, and lose their end'],
    );
  });

  test('silence yields no clip, even with DC offset or dither', async () => {
    for (const recording of [silence(1), silence(1).fill(0.2), tone(500, 1, 8000, 1e-4)])
      assert.deepEqual(await cut([recording]), {
        pieces: [],
        remarks: 'are silent, and are left out',
      });
  });

  test('channels are mixed to mono, unless they cancel', async () => {
    const low = tone(500, 0.4, 8000);
    const high = tone(1000, 0.4, 8000);
    const heard = async (...channels: Float32Array[]) => {
      const { pieces, remarks } = await cut(channels);
      return [
        ...[500, 1000].map((hertz) =>
          amplitudeOf(pieces[0]!.subarray(lead, lead + 3200), hertz, 8000).toFixed(1),
        ),
        remarks,
      ];
    };
    assert.deepEqual(await heard(low, high), ['0.5', '0.5', '']);
    assert.deepEqual(await heard(silence(0.4), high, silence(0.4)), ['0.0', '0.5', '']);
    assert.deepEqual(await heard(tone(500, 0.4, 8000, -0.4), low), [
      '0.5',
      '0.0',
      'have channels that cancel each other, so the loudest is taken alone',
    ]);
  });
});
