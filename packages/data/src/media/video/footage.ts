/**
 * One interface for animations, films, rows of sprite sheets and folders of frames, and the way
 * from their frames to those of clips.
 */
import { UnusableFile } from '../../common/unusable-files.ts';
import type { Extent, RasterImage } from '../../images/formats/format.ts';
import { scaleInto } from '../../images/resize.ts';
import { InterruptedSource, UnusableSource } from '../medium.ts';
import { frameBytes, type VideoFormat } from './format.ts';

/** One sequence of frames. Its size is the one in which it is shown. */
export interface Footage extends Extent {
  /**
   * Its number of frames, with a frame that is shown twice as long as usual counted twice. Infinity
   * if a film does not say.
   */
  readonly length: number;
  /** How long a frame is usually shown. Undefined for sprite sheets and folders of frames. */
  readonly frameMs?: number;
  /** Set for films, which may begin black. */
  readonly isGrey?: boolean;
  /**
   * Every `step`-th frame, upright and opaque. They may be scaled down, to no less than `least`.
   * Throws `UnusableSource`.
   */
  frames(step: number, least: Extent): AsyncIterable<RasterImage> | Iterable<RasterImage>;
}

/**
 * Of how many frames one is read: whole numbers keep the motion even, and no frame is skipped that
 * a clip needs.
 */
export function stepOf(
  { length, frameMs }: Footage,
  { fps, frames }: Pick<VideoFormat, 'fps' | 'frames'>,
): number {
  return frameMs === undefined
    ? 1
    : Math.max(1, Math.min(Math.round(1000 / fps / frameMs), Math.floor(length / frames)));
}

/** The frames of footage, cropped in the middle and scaled. */
export async function* scaledFrames(
  footage: Footage,
  format: VideoFormat,
  step = stepOf(footage, format),
): AsyncGenerator<Uint8Array> {
  for await (const image of footage.frames(step, format)) yield scaled(image, format);
}

/** For one channel, `image` becomes grey. */
export function scaled(image: RasterImage, format: VideoFormat): Uint8Array {
  const levels = new Uint8Array(frameBytes(format));
  scaleInto(image, [format.height, format.width, format.channels], true, levels);
  return levels;
}

export function hasColour({ rgba }: RasterImage): boolean {
  for (let at = 0; at < rgba.length; at += 4)
    if (rgba[at] !== rgba[at + 1] || rgba[at] !== rgba[at + 2]) return true;
  return false;
}

/** The indices of every `step`-th of `length` frames. `step` need not be whole. */
export const everyStep = (length: number, step: number): number[] =>
  Array.from({ length: Math.ceil(length / step) }, (_, index) => Math.floor(index * step));

/** Runs a decoder, whose errors say what is wrong with a file. Throws them as `UnusableSource`. */
export function decoding<Result>(decode: () => Result): Result {
  try {
    return decode();
  } catch (cause) {
    const message =
      cause instanceof RangeError ? 'it is truncated or damaged' : (cause as Error).message;
    const problem = cause instanceof UnusableFile ? cause.problem : message;
    const isOfSystem = Object.hasOwn(cause as Error, 'syscall');
    throw new (isOfSystem ? InterruptedSource : UnusableSource)(problem, { cause });
  }
}
