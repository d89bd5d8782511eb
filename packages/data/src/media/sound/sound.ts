/** Short recordings, learned as log-mel spectrograms and written as WAV. */
import type { Medium, Sample } from '../medium.ts';
import { encodeWav } from '../wav.ts';
import { lengthOf, type SoundFormat } from './format.ts';
import { waveformOf } from './spectrogram.ts';

/** The silence after each sound of a preview. */
const pauseSeconds = 0.2;

export const sound: Medium<SoundFormat> = {
  kind: 'sound',
  nouns: { source: 'recording', sample: 'sound' },
  usualRecipe: 'sound',
  settings: { seconds: 0, rate: 0 },
  reads: (name) => /\.(wave?|flac|mp3|ogg|oga|opus)$/i.test(name),
  fieldOf: ({ bands, frames }) => ({
    name: 'spectrogram',
    shape: [bands, frames, 1],
    dtype: 'uint8',
  }),
  encode: (sample, format) =>
    Promise.resolve({ ending: 'wav', bytes: encodeWav(waveformOf(sample, format), format.rate) }),
  draw: (sample, { bands, frames }) => ({
    shape: [bands, frames, 1],
    levels: new Uint8Array(Uint8ClampedArray.from(sample).buffer),
  }),
  previewEnding: 'wav',
  preview: async (samples, format) => ({
    ending: 'wav',
    bytes: encodeWav(await oneAfterTheOther(samples, format), format.rate),
  }),
  loadReader: async () => (await import('./reader.ts')).soundReader,
};

async function oneAfterTheOther(
  samples: readonly Sample[],
  format: SoundFormat,
): Promise<Float32Array> {
  const period = lengthOf(format) + Math.round(pauseSeconds * format.rate);
  const all = new Float32Array(samples.length * period);
  for (const [index, sample] of samples.entries()) {
    // Lets the event loop go on with training, or with a page.
    await new Promise((resolve) => setTimeout(resolve, 0));
    all.set(waveformOf(sample, format), index * period);
  }
  return all;
}
