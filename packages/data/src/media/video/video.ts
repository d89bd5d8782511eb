/**
 * Video: short clips from animations, films, sprite sheets and folders of frames. Samples are
 * written as GIF.
 */
import type { Drawing, MediaFile, Medium } from '../medium.ts';
import { framesOf, type VideoFormat } from './format.ts';
import { isFilm, mayBeAnimated } from './names.ts';
import { writeGif } from './write-gif.ts';

/** The level of the lines between the clips of a preview. */
const grey = 128;

export const video: Medium<VideoFormat> = {
  kind: 'video',
  nouns: { source: 'video', sample: 'clip' },
  usualRecipe: 'video',
  settings: { frames: 8, side: 32, fps: 10, cell: 'auto', follow: 'auto' },
  previewEnding: 'gif',
  reads: (name) => isFilm(name) || mayBeAnimated(name),
  fieldOf: ({ frames, height, width, channels }) => ({
    name: 'clip',
    shape: [frames * height, width, channels],
    dtype: 'uint8',
  }),
  encode: (sample, format) => video.preview([sample], format, 1),
  draw: (sample, format) => tiled(framesOf(sample, format), format, format.frames, 0),
  preview(samples, format, columns): Promise<MediaFile> {
    const clips = samples.map((sample) => framesOf(sample, format));
    const at = (time: number): Uint8Array[] => clips.map((frames) => frames[time]!);
    const frames = Array.from({ length: format.frames }, (_, time) =>
      tiled(at(time), format, Math.min(columns, clips.length), 1),
    );
    return Promise.resolve({ ending: 'gif', bytes: writeGif(frames, format.frameMs) });
  },
  loadReader: async () => (await import('./reader.ts')).reader,
};

/** Frames side by side, in rows of `columns`, with `gap` pixels between them. */
function tiled(
  frames: readonly Uint8Array[],
  { width, height, channels }: VideoFormat,
  columns: number,
  gap: number,
): Drawing {
  const shape = [
    Math.ceil(frames.length / columns) * (height + gap) - gap,
    columns * (width + gap) - gap,
    channels,
  ] as const;
  const levels = new Uint8Array(shape[0] * shape[1] * channels).fill(grey);
  for (const [index, frame] of frames.entries()) {
    const [top, left] = [
      Math.floor(index / columns) * (height + gap),
      (index % columns) * (width + gap),
    ];
    for (let y = 0; y < height; y += 1)
      levels.set(
        frame.subarray(y * width * channels, (y + 1) * width * channels),
        ((top + y) * shape[1] + left) * channels,
      );
  }
  return { shape, levels };
}
