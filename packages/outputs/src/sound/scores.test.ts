import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { soundFormat } from '../../../data/src/media/sound/format.ts';
import { spectrogramOf } from '../../../data/src/media/sound/spectrogram.ts';
import { noise, tone } from '../../../data/src/media/sound/testing.ts';
import type { Samples } from '../media/media-output.ts';
import { baseline, measure, warnOfCopies } from './scores.ts';

const format = soundFormat(8000, 0.25);

/** Low and high tones of random pitches, which fade at random speeds. */
function tones(count: number, seed: number): Samples {
  const dice = noise(2 * count, seed);
  const labels = Array.from({ length: count }, (_, index) => index % 2);
  const samples = labels.map((label, index) => {
    const hiss = noise(2000, 1000 * seed + index);
    const waveform = tone((600 + 2000 * label) * (1 + 0.3 * dice[2 * index]!), 0.25, 8000);
    return spectrogramOf(
      waveform.map(
        (value, at) =>
          (value + 0.1 * hiss[at]!) * Math.exp((-at * (0.7 + dice[2 * index + 1]!)) / 300),
      ),
      format,
    );
  });
  return { samples, labels };
}

describe('sound scores', () => {
  test('metrics distinguish novel sounds from copies, collapse, wrong classes and the baseline', () => {
    const references = { training: tones(70, 1), heldOut: tones(40, 2) };
    const { training, heldOut } = references;
    const measured = (set: Samples) =>
      Object.fromEntries(measure(set, references, format).map(({ name, value }) => [name, value]));
    const real = measured(heldOut);
    assert.ok(
      real['right class'] === 100 &&
        Math.abs(real['variety']! - 1) < 0.2 &&
        real['distance to training']! > 1,
      JSON.stringify(real),
    );
    assert.equal(measured(training)['distance to training'], 0);
    assert.ok(
      measured({ ...heldOut, samples: heldOut.labels.map((label) => heldOut.samples[label]!) })[
        'variety'
      ]! < 1e-6,
    );
    assert.equal(
      measured({ ...heldOut, labels: heldOut.labels.map((label) => 1 - label) })['right class'],
      0,
    );
    assert.ok(measured(baseline(references, format))['change']! > 1.5 * real['change']!);

    assert.equal(warnOfCopies(heldOut.samples, training.samples, format), undefined);
    const copies = training.samples
      .slice(-6)
      .map((sample) => Float32Array.from(sample, (level, at) => level + (at % 3) - 1));
    const twice = [...training.samples, ...training.samples];
    assert.match(
      warnOfCopies([...heldOut.samples.slice(0, 4), ...copies], twice, format)!,
      /^6 of the 10 sounds are nearly the same/,
    );
  });
});
