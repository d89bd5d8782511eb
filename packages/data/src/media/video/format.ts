/**
 * How video becomes numbers: a clip is a tall image of bytes, with its frames one below the other.
 */
import type { Extent } from '../../images/formats/format.ts';
import type { Sample } from '../medium.ts';

/** `width` and `height` are those of a frame. */
export interface VideoFormat extends Extent {
  readonly kind: 'video';
  readonly frames: number;
  readonly channels: 1 | 3;
  /** The setting: about how many frames a second are read of faster files. */
  readonly fps: number;
  /** How long a generated frame is shown: as long as those that were read of most files. */
  readonly frameMs: number;
  /** Whether a subject travels over a plain ground, so that a model does well to follow it. */
  readonly follows: boolean;
  /** The size of the frames in sprite sheets, if a setting gave it. */
  readonly cell?: Extent;
}

export const frameBytes = ({ width, height, channels }: VideoFormat): number =>
  width * height * channels;

/** The frames of a clip, rounded to bytes. */
export function framesOf(sample: Sample, format: VideoFormat): Uint8Array[] {
  const levels = new Uint8Array(Uint8ClampedArray.from(sample).buffer);
  const bytes = frameBytes(format);
  return Array.from({ length: format.frames }, (_, index) =>
    levels.subarray(index * bytes, (index + 1) * bytes),
  );
}
