/** Chooses the sample rate and the length of pieces from some of the recordings. */
import { LockstepError, type Settings } from '@lockstep/shared';
import { counted } from '../../common/wording.ts';
import { type Source, UnusableSource } from '../medium.ts';
import { decodeSound } from './decoders/decode.ts';
import { secondsOf, shownSeconds, type SoundFormat, soundFormat } from './format.ts';
import { leadSeconds, soundIn, stretchesOf } from './pieces.ts';

const mostProbed = 200;
/**
 * Higher rates are halved. What lies above 12 kHz would take bands from what is heard better, and
 * twice the time to synthesize.
 */
const highestDefaultRate = 24_000;
/**
 * This share of the recordings fits into a piece, unless that makes it longer than
 * `longestDefaultSeconds`, which is slow to learn.
 */
const fittingShare = 0.95;
const longestDefaultSeconds = 1.5;
/** The time that a sound is given to fade after it has fallen below the level of an onset. */
const fadeSeconds = 0.05;
const limits = { rate: [8000, 48_000], seconds: [0.1, 10] } as const;

interface Probe {
  readonly rate: number;
  /** From the onset to the end of the sound. */
  readonly seconds: number;
}

export async function chooseFormat(
  sources: readonly Source[],
  settings: Settings,
): Promise<{ format: SoundFormat; summary: string }> {
  const givenRate = settingOf(settings, 'rate');
  const givenSeconds = settingOf(settings, 'seconds');
  const count = Math.min(mostProbed, sources.length);
  const probes: Probe[] = [];
  for (let index = 0; index < count; index += 1)
    probes.push(...(await probe(sources[Math.floor((index * sources.length) / count)]!)));
  // If no file can be used, reading them says why.
  const quantile = (name: keyof Probe, share: number): number =>
    probes.map((each) => each[name]).toSorted((one, other) => one - other)[
      Math.ceil(share * probes.length) - 1
    ] ?? 0;
  let defaultRate = Math.max(limits.rate[0], quantile('rate', 0.5));
  while (defaultRate > highestDefaultRate) defaultRate /= 2;
  const defaultSeconds = Math.min(
    longestDefaultSeconds,
    leadSeconds + quantile('seconds', fittingShare) + fadeSeconds,
  );
  const format = soundFormat(Math.round(givenRate ?? defaultRate), givenSeconds ?? defaultSeconds);
  const fitting = probes.filter(({ seconds }) => leadSeconds + seconds <= secondsOf(format)).length;
  return {
    format,
    summary:
      `Sounds are learned in pieces of ${shownSeconds(secondsOf(format))} at ${format.rate} Hz, in one channel and equally loud, ` +
      `as spectrograms of ${format.bands} mel bands and ${format.frames} frames. A piece begins where a sound does, and is filled up with silence; ` +
      `${fitting} of ${counted(probes.length, 'recording')} that were measured fit into one.`,
  };
}

/** Undefined for 0, which leaves the choice to the data. */
function settingOf(settings: Settings, name: keyof typeof limits): number | undefined {
  const [value = 0, [least, most]] = [settings[name], limits[name]];
  if (value === 0) return undefined;
  if (typeof value === 'number' && value >= least && value <= most) return value;
  throw new LockstepError(
    'usage',
    `--set ${name}=${value}: this setting must be from ${least} to ${most}, or 0 to choose it from the data.`,
  );
}

/**
 * Measures the first seconds of a recording. Nothing if they are silent, or the file is unusable.
 */
async function probe(source: Source): Promise<Probe[]> {
  const ignore = (): void => {};
  try {
    for await (const stretch of stretchesOf(decodeSound(source, ignore), ignore)) {
      const sound = soundIn(stretch);
      return sound === undefined
        ? []
        : [{ rate: stretch.rate, seconds: (sound.last + 1 - sound.first) / stretch.rate }];
    }
  } catch (error) {
    if (!(error instanceof UnusableSource)) throw error;
  }
  return [];
}
