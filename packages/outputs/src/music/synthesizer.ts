/**
 * A small synthesizer, since browsers do not play MIDI. It tells plucked from held notes, and three
 * kinds of drums: enough to judge a piece.
 */
import {
  atDefaultTempo,
  endOf,
  isPitched,
  type Note,
  type Piece,
  defaultBpm,
} from '@lockstep/data/media';
import { portableCosSin } from '@lockstep/shared';

export const sampleRate = 16_000;
const samplesPerBeat = (60 * sampleRate) / defaultBpm;
/** Notes fade in and out, or they would click. */
const attackSamples = 0.005 * sampleRate;
const releaseSamples = 0.06 * sampleRate;
/**
 * The most samples of notes that are added up for each sample of sound: a model that has learned
 * little may hold thousands of notes.
 */
const mostVoices = 48;

/**
 * The families of General MIDI whose notes die away: pianos, mallets, guitars, basses, and the
 * ethnic and percussive instruments.
 */
const plucked = new Set([0, 1, 3, 4, 13, 14]);
const waveLength = 1024;
const sine = (angle: number): number => portableCosSin(angle)[1];

/**
 * One period with one to six harmonics. High notes take fewer, so that none lies above half the
 * sample rate.
 */
const wavesOf = (): Float32Array[] =>
  [1, 2, 3, 4, 5, 6].map((harmonics) =>
    Float32Array.from({ length: waveLength }, (_, index) => {
      let level = 0;
      for (let harmonic = 1; harmonic <= harmonics; harmonic += 1)
        level += sine((2 * Math.PI * harmonic * index) / waveLength) / harmonic ** 1.5;
      return level;
    }),
  );

/** Plays the first `mostSeconds` of a piece, with its peak at 0.8. */
export function synthesize(piece: Piece, mostSeconds: number): Float32Array {
  const { notes } = atDefaultTempo(piece);
  const sound = new Float32Array(
    Math.round(Math.min(mostSeconds * sampleRate, endOf(notes) * samplesPerBeat + sampleRate / 4)),
  );
  const waves = wavesOf();
  let budget = mostVoices * sound.length;
  for (const note of notes) {
    const rest = sound.subarray(Math.round(note.start * samplesPerBeat));
    if (budget > 0) budget -= isPitched(note) ? addTone(rest, note, waves) : addDrum(rest, note);
  }
  const peak = sound.reduce((most, level) => Math.max(most, Math.abs(level)), 1e-6);
  return sound.map(
    (level, index) => ((0.8 * level) / peak) * Math.min(1, (sound.length - index) / releaseSamples),
  );
}

/** Returns the number of samples that it added to. */
function addTone(
  sound: Float32Array,
  { pitch, length, velocity, instrument }: Note,
  waves: readonly Float32Array[],
): number {
  const hertz = 440 * 2 ** ((pitch - 69) / 12);
  const wave = waves[Math.min(waves.length, Math.floor(sampleRate / 2 / hertz)) - 1];
  if (wave === undefined) return 0;
  const end = length * samplesPerBeat + releaseSamples;
  const count = Math.min(sound.length, end);
  const decay = 1 - (plucked.has(instrument >> 3) ? 1.8 : 0.2) / sampleRate;
  for (let index = 0, level = velocity / 127; index < count; index += 1, level *= decay) {
    const envelope = Math.min(1, index / attackSamples, (end - index) / releaseSamples);
    sound[index]! +=
      level * envelope * wave[Math.floor((index * hertz * waveLength) / sampleRate) % waveLength]!;
  }
  return count;
}

const bassDrums = [35, 36];
const snares = [37, 38, 39, 40];
const toms = [41, 43, 45, 47, 48, 50];

/** Bass drums and toms are falling tones, snares a tone with noise, and all others high noise. */
function addDrum(sound: Float32Array, { pitch, velocity }: Note): number {
  const isTone = bassDrums.includes(pitch) || toms.includes(pitch);
  const [tone, noise, seconds] = isTone
    ? [1.5, 0, 0.2]
    : snares.includes(pitch)
      ? [0.5, 0.5, 0.15]
      : [0, 0.25, 0.08];
  const hertz = snares.includes(pitch) ? 180 : 55 + 8 * (pitch - 35);
  const count = Math.min(sound.length, seconds * sampleRate);
  let phase = 0;
  let state = pitch + 1;
  let last = 0;
  for (let index = 0; index < count; index += 1) {
    const left = 1 - index / (seconds * sampleRate);
    phase += (2 * Math.PI * hertz * (1 + left ** 4)) / sampleRate;
    state = (state * 48_271) % 2_147_483_647;
    const white = state / 2 ** 30 - 1;
    sound[index]! += (velocity / 127) * left * left * (tone * sine(phase) + noise * (white - last));
    last = white;
  }
  return count;
}
