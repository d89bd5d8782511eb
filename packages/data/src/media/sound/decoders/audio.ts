/** Types and helpers that the decoders of sound files share. */
import type { Remark } from '../../medium.ts';

/** A part of a recording: the samples of each channel, from -1 to 1, and how many make a second. */
export interface Audio {
  readonly channels: readonly Float32Array[];
  readonly rate: number;
}

export interface OpenFile {
  readonly size: number;
  /** Returns fewer than `length` bytes at the end of the file. */
  read(position: number, length: number): Buffer;
}

/** Decodes a file whose format begins at the byte `start`. Throws `UnusableSource`. */
export type Decoder = (
  file: OpenFile,
  start: number,
  remark: Remark,
) => AsyncIterable<Audio> | Iterable<Audio>;

export const damaged =
  'are cut off or have damaged parts, and are used as far as they can be decoded';
export const convertAdvice = "'ffmpeg -i FILE NEW.wav' may convert it";
