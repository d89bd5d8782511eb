/**
 * Cuts a recording into pieces of one channel, each of which begins where a sound does. It holds a
 * few seconds of it at a time.
 */
import { joinRows } from '@lockstep/shared';
import type { Remark } from '../medium.ts';
import type { Audio } from './decoders/audio.ts';
import { lengthOf, secondsOf, shownSeconds, type SoundFormat } from './format.ts';
import { resample } from './resample.ts';

/** A sound begins where it reaches this share of the recording's peak, -30 dB. */
const onsetShare = 0.03;
/** A recording whose peak is below this is silent: -72 dB, or 8 steps of 16 bits. */
const silence = 2 ** -12;
/** The time before the onset with which a piece begins. It holds a soft start, such as an f. */
export const leadSeconds = 0.03;
/** The time in which peak, offset and the mix of channels are measured. */
const stretchSeconds = 10;

/** A part of a recording, in one channel around zero. */
export interface Stretch {
  readonly samples: Float32Array;
  readonly rate: number;
  /** The level from which a sample is sound. */
  readonly threshold: number;
}

/** Joins what a decoder yields to stretches. Only the last one is shorter than `stretchSeconds`. */
export async function* stretchesOf(
  recording: AsyncIterable<Audio>,
  remark: Remark,
): AsyncGenerator<Stretch> {
  let waiting = [] as Audio[];
  let length = 0;
  let peak = 0;
  const take = (): Stretch => {
    const { rate, channels } = waiting[0]!;
    const samples = mixDown(
      channels.map((_, channel) =>
        centred(joinRows(waiting.map((each) => each.channels[channel]!))),
      ),
      remark,
    );
    for (const sample of samples) peak = Math.max(peak, Math.abs(sample));
    [waiting, length] = [[], 0];
    return { samples, rate, threshold: Math.max(silence, onsetShare * peak) };
  };
  for await (const audio of recording) {
    waiting.push(audio);
    length += audio.channels[0]!.length;
    if (length >= stretchSeconds * audio.rate) yield take();
  }
  if (length > 0) yield take();
}

/** Removes a DC offset, in place. */
function centred(samples: Float32Array): Float32Array {
  let sum = 0;
  for (const sample of samples) sum += sample;
  const mean = sum / samples.length;
  for (let at = 0; at < samples.length; at += 1) samples[at]! -= mean;
  return samples;
}

function energyOf(samples: Float32Array): number {
  let sum = 0;
  for (const sample of samples) sum += sample * sample;
  return sum;
}

/**
 * The sum of the channels, or the loudest one if they cancel: the energies of unrelated channels
 * would add up.
 */
function mixDown(channels: readonly Float32Array[], remark: Remark): Float32Array {
  if (channels.length === 1) return channels[0]!;
  const sum = new Float32Array(channels[0]!.length);
  for (const channel of channels)
    for (let at = 0; at < sum.length; at += 1) sum[at]! += channel[at]!;
  const energies = channels.map(energyOf);
  if (2 * energyOf(sum) >= energies.reduce((total, energy) => total + energy)) return sum;
  remark('have channels that cancel each other, so the loudest is taken alone');
  return channels[energies.indexOf(Math.max(...energies))]!;
}

/**
 * The first and the last sample of sound from `start` to before `end`; undefined if there is none.
 */
export function soundIn(
  { samples, threshold }: Stretch,
  start = 0,
  end = samples.length,
): { first: number; last: number } | undefined {
  let first = start;
  let last = Math.min(end, samples.length) - 1;
  while (first <= last && Math.abs(samples[first]!) < threshold) first += 1;
  while (first <= last && Math.abs(samples[last]!) < threshold) last -= 1;
  return first <= last ? { first, last } : undefined;
}

/**
 * Yields pieces of `lengthOf(format)` samples. Silence between them is skipped. So is the end of a
 * sound that the piece before has cut off, if it fills less than half of a piece: it is no example
 * of a whole sound.
 */
export async function* piecesOf(
  recording: AsyncIterable<Audio>,
  format: SoundFormat,
  remark: Remark,
): AsyncGenerator<Float32Array> {
  const duration = shownSeconds(secondsOf(format));
  /**
   * The stretch that is not cut yet, and in it the end of the last piece, which is negative if that
   * lies before it.
   */
  let rest = undefined as Stretch | undefined;
  let cutAt = -Infinity;
  let count = 0;
  let hasLostEnd = false;
  function* cut(stretch: Stretch, isLast: boolean): Generator<Float32Array> {
    const { samples, rate } = stretch;
    const lead = Math.round(leadSeconds * rate);
    const length = Math.round(secondsOf(format) * rate);
    let kept = samples.length - lead;
    for (let sound; (sound = soundIn(stretch, Math.max(0, cutAt))) !== undefined;) {
      const start = sound.first - lead;
      if (!isLast && start + length > samples.length) {
        kept = start;
        break;
      }
      const isCutOff =
        start < cutAt && soundIn(stretch, sound.first, start + length)!.last < start + length / 2;
      cutAt = start + length;
      hasLostEnd ||= isCutOff;
      if (isCutOff) continue;
      yield resample(samples, start, lengthOf(format), rate, format.rate);
      count += 1;
    }
    rest = { ...stretch, samples: samples.subarray(Math.max(0, kept)) };
    cutAt -= Math.max(0, kept);
  }
  for await (const stretch of stretchesOf(recording, remark)) {
    if (count === 0 && stretch.rate < format.rate)
      remark(`have a lower sample rate than ${format.rate} Hz, and lack high frequencies`);
    yield* cut(
      rest === undefined
        ? stretch
        : { ...stretch, samples: joinRows([rest.samples, stretch.samples]) },
      false,
    );
  }
  if (rest !== undefined) yield* cut(rest, true);
  if (count === 0) remark('are silent, and are left out');
  else if (count > 1) remark(`are longer than ${duration}, and are cut into pieces`);
  else if (hasLostEnd) remark(`are a little longer than ${duration}, and lose their end`);
}
