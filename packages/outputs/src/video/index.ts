/** Video: written as GIF, and drawn as a row of frames. */
import { type Drawing, framesOf, type VideoFormat } from '@lockstep/data/media';
import type { MediaFile, MediaOutput } from '../media/media-output.ts';

/** The level of the lines between the clips of a preview. */
const grey = 128;

export const video: MediaOutput<VideoFormat> = {
  kind: 'video',
  previewEnding: 'gif',
  encode: (sample, format) => video.preview([sample], format, 1),
  draw: (sample, format) => tileFrames(framesOf(sample, format), format, format.frames, 0),
  async preview(samples, format, columns): Promise<MediaFile> {
    const { writeGif } = await import('@lockstep/data/writers');
    const clips = samples.map((sample) => framesOf(sample, format));
    const at = (time: number): Uint8Array[] => clips.map((frames) => frames[time]!);
    const frames = Array.from({ length: format.frames }, (_, time) =>
      tileFrames(at(time), format, Math.min(columns, clips.length), 1),
    );
    return { ending: 'gif', bytes: writeGif(frames, format.frameMs) };
  },
  loadScores: () => import('./scores.ts'),
};

/** Puts frames side by side, in rows of `columns`, with `gap` pixels between them. */
function tileFrames(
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
    const top = Math.floor(index / columns) * (height + gap);
    const left = (index % columns) * (width + gap);
    for (let y = 0; y < height; y += 1)
      levels.set(
        frame.subarray(y * width * channels, (y + 1) * width * channels),
        ((top + y) * shape[1] + left) * channels,
      );
  }
  return { shape, levels };
}
