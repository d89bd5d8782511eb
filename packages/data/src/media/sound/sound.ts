/** Short recordings, learned as log-mel spectrograms. */
import type { Medium } from '../medium.ts';
import type { SoundFormat } from './format.ts';

/** Whether a file has a format that is only recognised, to say how it is converted. */
const needsConversion = (name: string): boolean =>
  /\.(m4a|m4b|aac|aif[cf]?|caf|wma|au|amr|ape|wv|sph)$/i.test(name);

export const sound: Medium<SoundFormat> = {
  kind: 'sound',
  nouns: { source: 'recording', sample: 'sound' },
  defaultRecipe: 'sound',
  settings: { seconds: 0, rate: 0 },
  reads: (name) => /\.(wave?|flac|mp3|ogg|oga|opus)$/i.test(name) || needsConversion(name),
  signatures: {
    wav: /^(RIFF|RIFX|RF64|BW64).{4}WAVE/s,
    flac: /^fLaC/,
    ogg: /^OggS.{24}(.vorbis|OpusHead|.FLAC)/s,
    mp3: /^(ID3|\xFF[\xE2\xE3\xF2\xF3\xFA\xFB])/,
    m4a: /^.{4}ftypM4[AB]/s,
    aiff: /^FORM.{4}AIF[FC]/s,
  },
  layout: {
    containers: /^(audios?|sounds?|recordings?|clips?|wave?s?|flacs?|mp3s?|data)([ _-]?files)?$/i,
    preferredFormats: [/\.wave?$/i, /\.flac$/i, /\.(mp3|ogg|oga|opus)$/i],
    hasMasks: false,
  },
  fieldOf: ({ bands, frames }) => ({
    name: 'spectrogram',
    shape: [bands, frames, 1],
    dtype: 'uint8',
  }),
  loadReader: async () => (await import('./reader.ts')).soundReader,
};
