/**
 * From a piece of sound to its log-mel spectrogram, and back, with the same bits on every system.
 *
 * A frame has the power of two windows, a quarter of a window apart. One is the real part of a
 * Fourier transform and the other its imaginary part, so that one transform serves both: their
 * powers at a frequency add up to those of the bins at plus and minus that frequency.
 */
import { portableCosSin, portableLog, portablePow } from '@lockstep/shared';
import type { Sample } from '../medium.ts';
import { lengthOf, rangeDecibels, type SoundFormat } from './format.ts';
import { createFourier, type Fourier } from './fourier.ts';

/** The natural logarithm of the ratio of powers from one level to the next. */
const levelStep = (rangeDecibels * Math.LN10) / 10 / 255;
/** Rounds of Griffin-Lim, and their momentum. */
const rounds = 32;
const momentum = 0.9;
/** The peak of a waveform that is made of a spectrogram: 3 dB below full scale. */
const peak = 0.7;

/** A triangular filter: its weights for the bins from `first` on. */
interface Band {
  readonly first: number;
  readonly weights: Float64Array;
}

interface Tables {
  readonly fourier: Fourier;
  readonly hann: Float64Array;
  /** From the lowest to the highest. */
  readonly bands: readonly Band[];
  /** For each bin, the sum of its weights in all bands. */
  readonly coverage: Float64Array;
}

/** The transform of one frame, and the power in each of its bands. */
interface Spectrum {
  readonly real: Float64Array;
  readonly imaginary: Float64Array;
  readonly powers: Float64Array;
}

const knownTables = new WeakMap<SoundFormat, Tables>();

function tablesOf(format: SoundFormat): Tables {
  if (!knownTables.has(format)) {
    const { window } = format;
    const hann = Float64Array.from(
      { length: window },
      (_, index) => 0.5 - 0.5 * portableCosSin((2 * Math.PI * index) / window)[0],
    );
    const bands = melBands(format);
    const coverage = new Float64Array(window / 2);
    for (const { first, weights } of bands)
      for (const [index, weight] of weights.entries()) coverage[first + index]! += weight;
    knownTables.set(format, { fourier: createFourier(window), hann, bands, coverage });
  }
  return knownTables.get(format)!;
}

/**
 * Bands at equal distances on the mel scale, but at least a bin apart: narrower ones would repeat
 * their neighbours, or be empty.
 */
function melBands({ rate, window, bands }: SoundFormat): Band[] {
  const corner = (700 * window) / rate;
  const top = window / 2;
  const centres = [0];
  for (let left = bands + 1; left > 0; left -= 1) {
    const last = centres.at(-1)!;
    centres.push(
      Math.max(
        last + 1,
        (corner + last) * portablePow((corner + top) / (corner + last), 1 / left) - corner,
      ),
    );
  }
  return Array.from({ length: bands }, (_, band) => {
    const [low, centre, high] = centres.slice(band) as [number, number, number];
    const first = Math.floor(low) + 1;
    const weightAt = (bin: number): number =>
      Math.min((bin - low) / (centre - low), (high - bin) / (high - centre));
    return {
      first,
      weights: Float64Array.from({ length: Math.min(top, Math.ceil(high)) - first }, (_, index) =>
        weightAt(first + index),
      ),
    };
  });
}

function emptySpectrum({ window, bands }: SoundFormat): Spectrum {
  return {
    real: new Float64Array(window),
    imaginary: new Float64Array(window),
    powers: new Float64Array(bands),
  };
}

/**
 * Waveforms have this many samples of margin at both ends, so that the windows of a frame lie
 * around its middle.
 */
const marginOf = ({ window }: SoundFormat): number => (3 * window) / 8;

function analyse(
  padded: Float64Array,
  frame: number,
  { fourier, hann, bands }: Tables,
  { real, imaginary, powers }: Spectrum,
): void {
  const window = hann.length;
  const start = frame * (window >> 1);
  const hop = window >> 2;
  for (let index = 0; index < window; index += 1) {
    real[index] = padded[start + index]! * hann[index]!;
    imaginary[index] = padded[start + hop + index]! * hann[index]!;
  }
  fourier(real, imaginary);
  for (let band = 0; band < bands.length; band += 1) {
    const { first, weights } = bands[band]!;
    let power = 0;
    for (
      let index = 0, bin = first, mirror = window - first;
      index < weights.length;
      index += 1, bin += 1, mirror -= 1
    ) {
      const positive = real[bin]! * real[bin]! + imaginary[bin]! * imaginary[bin]!;
      power +=
        weights[index]! *
        (positive + real[mirror]! * real[mirror]! + imaginary[mirror]! * imaginary[mirror]!);
    }
    powers[band] = power;
  }
}

/** The levels of a piece of `lengthOf(format)` samples: [bands, frames], the highest band first. */
export function spectrogramOf(piece: Float32Array, format: SoundFormat): Uint8Array {
  const { bands, frames } = format;
  const padded = new Float64Array(lengthOf(format) + 2 * marginOf(format));
  padded.set(piece, marginOf(format));
  const tables = tablesOf(format);
  const spectrum = emptySpectrum(format);
  const powers = new Float64Array(bands * frames);
  for (let frame = 0; frame < frames; frame += 1) {
    analyse(padded, frame, tables, spectrum);
    for (let band = 0; band < bands; band += 1)
      powers[(bands - 1 - band) * frames + frame] = spectrum.powers[band]!;
  }
  const loudest = powers.reduce((most, power) => Math.max(most, power), 0);
  const levels = new Uint8Array(powers.length);
  for (let at = 0; at < powers.length; at += 1)
    if (powers[at]! > 0)
      levels[at] = Math.max(0, Math.round(255 + portableLog(powers[at]! / loudest) / levelStep));
  return levels;
}

/**
 * A waveform that has these levels, by fast Griffin-Lim (Perraudin, Balazs & Søndergaard 2013). It
 * begins as noise, and each round scales its bands to the powers that they should have. What lies
 * within a band is left free, so noise stays noise, and does not ring.
 */
export function waveformOf(levels: Sample, format: SoundFormat): Float32Array {
  const { bands, frames, window } = format;
  const wanted = Array.from({ length: frames }, (_, frame) =>
    Float64Array.from({ length: bands }, (_, band) =>
      powerAt(levels[(bands - 1 - band) * frames + frame]!),
    ),
  );
  const tables = tablesOf(format);
  const spectrum = emptySpectrum(format);
  const gains = new Float64Array(window / 2);
  const start = marginOf(format);
  const end = marginOf(format) + lengthOf(format);
  const ahead = noiseOf(end + start);
  let current = new Float64Array(ahead.length);
  let previous = new Float64Array(ahead.length);
  for (let round = 0; round < rounds; round += 1) {
    [current, previous] = [previous.fill(0), current];
    for (let frame = 0; frame < frames; frame += 1) {
      analyse(ahead, frame, tables, spectrum);
      scaleBands(spectrum, wanted[frame]!, tables, gains);
      overlapAdd(spectrum, frame, tables, current);
    }
    ahead.fill(0);
    for (let at = start; at < end; at += 1)
      ahead[at] = current[at]! + momentum * (current[at]! - previous[at]!);
  }
  const waveform = Float32Array.from(current.subarray(start, end));
  // Without a fade, a sound that lasts to the end would stop with a click.
  for (let left = 0; left < window / 4; left += 1)
    waveform[waveform.length - 1 - left]! *= tables.hann[2 * left]!;
  const loudest = waveform.reduce((most, value) => Math.max(most, Math.abs(value)), 0);
  return loudest === 0 ? waveform : waveform.map((value) => value * (peak / loudest));
}

/** The levels of a model's samples may exceed 255, or be NaN after a training that diverged. */
function powerAt(level: number): number {
  return level >= 0.5 ? portablePow(Math.E, (Math.min(level, 2 * 255) - 255) * levelStep) : 0;
}

/** White noise, always the same (Lehmer's generator). */
function noiseOf(length: number): Float64Array {
  let state = 1;
  return Float64Array.from(
    { length },
    () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647 - 0.5,
  );
}

/** `gains` is memory to work in. */
function scaleBands(
  { real, imaginary, powers }: Spectrum,
  wanted: Float64Array,
  { bands, coverage }: Tables,
  gains: Float64Array,
): void {
  gains.fill(0);
  for (let band = 0; band < bands.length; band += 1) {
    const { first, weights } = bands[band]!;
    const gain = Math.sqrt(wanted[band]! / (powers[band]! + 1e-30));
    for (let index = 0; index < weights.length; index += 1)
      gains[first + index]! += weights[index]! * gain;
  }
  real[0] = imaginary[0] = real[gains.length] = imaginary[gains.length] = 0;
  for (let bin = 1, mirror = real.length - 1; bin < gains.length; bin += 1, mirror -= 1) {
    const gain = gains[bin]! / coverage[bin]!;
    real[bin]! *= gain;
    imaginary[bin]! *= gain;
    real[mirror]! *= gain;
    imaginary[mirror]! *= gain;
  }
}

function overlapAdd(
  { real, imaginary }: Spectrum,
  frame: number,
  { fourier, hann }: Tables,
  padded: Float64Array,
): void {
  const window = hann.length;
  const start = frame * (window >> 1);
  const hop = window >> 2;
  fourier(imaginary, real);
  // The squares of Hann windows that are a quarter of a window apart add up to 1.5.
  const scale = 1 / (1.5 * window);
  for (let index = 0; index < window; index += 1) {
    const weight = hann[index]! * scale;
    padded[start + index]! += real[index]! * weight;
    padded[start + hop + index]! += imaginary[index]! * weight;
  }
}
