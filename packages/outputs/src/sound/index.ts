/** Sound: written as WAV, and drawn as a spectrogram. */
import {
  encodeWav,
  type Sample,
  type SoundFormat,
  waveformLength,
  waveformOf,
} from '@lockstep/data/media';
import type { MediaOutput } from '../media/media-output.ts';

/** The silence after each sound of a preview. */
const pauseSeconds = 0.2;

export const sound: MediaOutput<SoundFormat> = {
  kind: 'sound',
  encode: (sample, format) =>
    Promise.resolve({ ending: 'wav', bytes: encodeWav(waveformOf(sample, format), format.rate) }),
  draw: (sample, { bands, frames }) => ({
    shape: [bands, frames, 1],
    levels: new Uint8Array(Uint8ClampedArray.from(sample).buffer),
  }),
  previewEnding: 'wav',
  preview: async (samples, format) => ({
    ending: 'wav',
    bytes: encodeWav(await concatenateSounds(samples, format), format.rate),
  }),
  loadScores: () => import('./scores.ts'),
};

async function concatenateSounds(
  samples: readonly Sample[],
  format: SoundFormat,
): Promise<Float32Array> {
  const period = waveformLength(format) + Math.round(pauseSeconds * format.rate);
  const all = new Float32Array(samples.length * period);
  for (const [index, sample] of samples.entries()) {
    // Lets the event loop go on with training, or with a page.
    await new Promise((resolve) => setTimeout(resolve, 0));
    all.set(waveformOf(sample, format), index * period);
  }
  return all;
}
