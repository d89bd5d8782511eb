/** Short recordings, learned as log-mel spectrograms. */
import type { Medium } from '../medium.ts';
import type { SoundFormat } from './format.ts';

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
  loadReader: async () => (await import('./reader.ts')).soundReader,
};
