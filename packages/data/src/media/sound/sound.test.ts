import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { sha256 } from '@lockstep/shared';
import { listedFile } from '../../common/file-list.ts';
import type { Source } from '../medium.ts';
import { encodeWav } from '../wav.ts';
import { lengthOf, rangeDecibels, soundFormat } from './format.ts';
import { createFourier } from './fourier.ts';
import { chooseFormat } from './infer-format.ts';
import { soundReader as reader } from './reader.ts';
import { sound } from './sound.ts';
import { spectrogramOf, waveformOf } from './spectrogram.ts';
import { all, amplitudeOf, noise, tone } from './testing.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockstep-sounds-'));
after(() => rmSync(folder, { recursive: true }));
const format = soundFormat(8000, 0.25);

function source(name: string, bytes: Uint8Array | string): Source {
  writeFileSync(join(folder, name), bytes);
  return listedFile(name, join(folder, name));
}

describe('spectrograms', () => {
  test('the FFT matches the definition of the Fourier transform', () => {
    const values = noise(64);
    const real = Float64Array.from(values);
    const imaginary = new Float64Array(64);
    createFourier(64)(real, imaginary);
    for (let bin = 0; bin < 64; bin += 1) {
      const sum = (wave: (angle: number) => number) =>
        values.reduce((total, value, at) => total + value * wave((-Math.PI * bin * at) / 32), 0);
      assert.ok(Math.hypot(real[bin]! - sum(Math.cos), imaginary[bin]! - sum(Math.sin)) < 1e-12);
    }
  });

  test('inverting a spectrogram preserves the spectrum and pitch at each sample rate', () => {
    for (const rate of [8000, 15_500, 22_050, 48_000]) {
      const own = soundFormat(rate, 0.1);
      const hiss = noise(lengthOf(own));
      const original = tone(440, 1, rate)
        .slice(0, hiss.length)
        .map((value, at) => (value + 0.05 * hiss[at]!) * (1 - at / hiss.length));
      const levels = spectrogramOf(original, own);
      const waveform = waveformOf(levels, own);
      const errors = [...spectrogramOf(waveform, own)]
        .map((level, at) => Math.abs(level - levels[at]!))
        .filter((_, at) => levels[at]! > 64);
      const decibels =
        (errors.reduce((sum, error) => sum + error) / errors.length / 255) * rangeDecibels;
      assert.ok(decibels < 1.5, `${decibels} dB at ${rate} Hz`);
      const pitches = Array.from({ length: 100 }, (_, index) => 10 * (index + 1));
      const amplitudes = pitches.map((hertz) => amplitudeOf(waveform, hertz, rate));
      assert.ok(
        Math.abs(pitches[amplitudes.indexOf(Math.max(...amplitudes))]! - 440) <= 20,
        `the pitch at ${rate} Hz`,
      );
    }
  });

  test('put high tones at the top and are independent of loudness', () => {
    const rowOf = (hertz: number): number =>
      Math.floor(spectrogramOf(tone(hertz, 0.25, 8000), format).indexOf(255) / format.frames);
    assert.deepEqual([rowOf(31.25 * 4), rowOf(3870)], [format.bands - 4, 0]);
    assert.deepEqual(
      spectrogramOf(tone(440, 0.25, 8000, 1 / 64), format),
      spectrogramOf(tone(440, 0.25, 8000, 1), format),
    );
  });

  test('level 0 plays as silence, and out-of-range levels still play', () => {
    const filled = (level: number): Float32Array =>
      waveformOf(new Float32Array(format.bands * format.frames).fill(level), format);
    for (const level of [0, -50, NaN])
      assert.deepEqual(filled(level), new Float32Array(lengthOf(format)));
    assert.ok(Math.abs(Math.max(...filled(1e30).map(Math.abs)) - 0.7) < 1e-6);
  });

  test('samples and written files are bit-identical on every system', async () => {
    const path = fileURLToPath(
      new URL('../../../../../test/fixtures/data/sounds/tones.mp3', import.meta.url),
    );
    const [record] = await all(reader.records(listedFile('tones.mp3', path), format, assert.fail));
    const hashes = [record!, encodeWav(waveformOf(record!, format), format.rate)].map((bytes) =>
      sha256(bytes).slice(0, 16),
    );
    assert.deepEqual([reader.version, ...hashes], [1, 'ad58b25d3e615c39', '9acd47220001b063']);
  });

  test('sample rate and length default to those of most recordings', async () => {
    const recording = (seconds: number, rate: number): Source =>
      source(`${seconds}-${rate}.wav`, encodeWav(tone(440, seconds, rate), rate));
    const chosen = async (sources: readonly Source[], settings = {}) => {
      const { format: own } = await chooseFormat(sources, { ...sound.settings, ...settings });
      return [own.rate, Number((lengthOf(own) / own.rate).toFixed(1))];
    };
    const short = recording(0.2, 8000);
    const long = recording(4, 8000);
    assert.deepEqual(
      await chosen([
        ...Array.from({ length: 30 }, () => short),
        long,
        source('damaged.wav', 'RIFF'),
      ]),
      [8000, 0.4],
    );
    assert.deepEqual(await chosen([short, long]), [8000, 1.5]);
    assert.deepEqual(
      await chosen([short, recording(0.1, 44_100), recording(0.1, 96_000)]),
      [22_050, 0.4],
    );
    assert.deepEqual(await chosen([short], { rate: 44_100, seconds: 3 }), [44_100, 3.1]);
    await assert.rejects(chosen([short], { rate: 44 }), {
      code: 'usage',
      message: /rate=44: this setting must be from 8000 to 48000/,
    });
    await assert.rejects(chosen([short], { seconds: -1 }), { code: 'usage' });
  });
});
