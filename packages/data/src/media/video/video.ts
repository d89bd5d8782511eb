/** Video: short clips from animations, films, sprite sheets and folders of frames. */
import type { Medium } from '../medium.ts';
import type { VideoFormat } from './format.ts';
import { isFilm, mayBeAnimated } from './names.ts';

export const video: Medium<VideoFormat> = {
  kind: 'video',
  nouns: { source: 'video', sample: 'clip' },
  defaultRecipe: 'video',
  settings: { frames: 8, side: 32, fps: 10, cell: 'auto', follow: 'auto' },
  reads: (name) => isFilm(name) || mayBeAnimated(name),
  signatures: {
    mp4: /^.{4}ftyp/s,
    // oxlint-disable-next-line no-control-regex -- the signature has a control character.
    mkv: /^\x1A\x45\xDF\xA3/,
    avi: /^RIFF.{4}AVI /s,
  },
  layout: {
    containers: /^(videos?|clips?|films?|movies?|gifs?|frames|images?|imgs?|jpegimages|data)$/i,
    preferredFormats: [/\.mp4$/i, /\.(mov|mkv|webm|avi)$/i],
    hasMasks: true,
  },
  fieldOf: ({ frames, height, width, channels }) => ({
    name: 'clip',
    shape: [frames * height, width, channels],
    dtype: 'uint8',
  }),
  loadReader: async () => (await import('./reader.ts')).reader,
};
