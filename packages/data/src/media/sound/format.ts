/**
 * How recordings become numbers: pieces of one length and sample rate, each as a log-mel
 * spectrogram.
 */

export interface SoundFormat {
  readonly kind: 'sound';
  /** Samples per second. */
  readonly rate: number;
  /**
   * Samples in the window of a Fourier transform: a power of two. A frame of the spectrogram lasts
   * half as long.
   */
  readonly window: number;
  /** Height and width of the spectrogram: its mel bands, the highest first, and its frames. */
  readonly bands: number;
  readonly frames: number;
}

/**
 * Level 255 is the loudest point of a spectrogram. Level 0 is this much quieter, and is played as
 * silence.
 */
export const rangeDecibels = 70;
/** The frames of a spectrogram are a multiple of this, so that networks can halve them. */
const frameMultiple = 8;
/**
 * The longest window, in seconds. It tells the harmonics of a low voice apart; a longer one would
 * smear attacks.
 */
const windowSeconds = 0.033;

/** The format for pieces of at least `seconds`. */
export function soundFormat(rate: number, seconds: number): SoundFormat {
  let window = 2;
  while (2 * window <= windowSeconds * rate) window *= 2;
  const frames = frameMultiple * Math.ceil((seconds * rate) / (window / 2) / frameMultiple);
  return { kind: 'sound', rate, window, bands: rate < 16_000 ? 64 : 80, frames };
}

/** The samples in a piece. */
export const lengthOf = ({ frames, window }: SoundFormat): number => (frames * window) / 2;
export const secondsOf = (format: SoundFormat): number => lengthOf(format) / format.rate;
export const shownSeconds = (seconds: number): string => `${Number(seconds.toPrecision(2))} s`;
