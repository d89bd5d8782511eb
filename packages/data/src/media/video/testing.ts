/**
 * The scene of the tests of video: a red square above a blue floor, on white. It moves two pixels a
 * frame.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { PNG } from 'pngjs';
import { listedFile } from '../../common/file-list.ts';
import type { Source } from '../medium.ts';
import type { VideoFormat } from './format.ts';
import { reader } from './reader.ts';

export const format: VideoFormat = {
  kind: 'video',
  frames: 8,
  width: 24,
  height: 16,
  channels: 3,
  fps: 10,
  frameMs: 100,
  follows: false,
};

/** A file that Pillow wrote (test/fixtures/video.py). */
export const fixture = (name: string): string =>
  fileURLToPath(new URL(`../../../../../test/fixtures/data/video/${name}`, import.meta.url));

export const times = (count: number, first = 0, step = 1): number[] =>
  Array.from({ length: count }, (_, index) => first + index * step);

export function colourAt(time: number, x: number, y: number): number[] {
  return y >= 12
    ? [0, 0, 255]
    : y >= 4 && y < 8 && x >= 2 * time && x < 2 * time + 4
      ? [255, 0, 0]
      : [255, 255, 255];
}

export const scene = (moments: readonly number[]): Buffer =>
  Buffer.from(
    moments.flatMap((time) =>
      times(24 * 16).flatMap((at) => colourAt(time, at % 24, Math.floor(at / 24))),
    ),
  );

export function png(
  width: number,
  height: number,
  colour: (x: number, y: number) => readonly number[],
): Buffer {
  const image = new PNG({ width, height });
  for (const at of times(width * height))
    image.data.set([...colour(at % width, Math.floor(at / width)), 255], 4 * at);
  return PNG.sync.write(image);
}

export const sourceAt = (path: string): Source => listedFile(basename(path), path);

export async function read(
  source: Source | string,
  as = format,
): Promise<{ clips: Buffer[]; remarks: string[] }> {
  const clips = [] as Buffer[];
  const remarks = new Set<string>();
  for await (const clip of reader.records(
    typeof source === 'string' ? sourceAt(source) : source,
    as,
    (remark) => remarks.add(remark),
  ))
    clips.push(Buffer.from(clip));
  return { clips, remarks: [...remarks] };
}

export const meanError = (one: Uint8Array, other: Uint8Array): number =>
  one.length === other.length
    ? one.reduce((sum, level, at) => sum + Math.abs(level - other[at]!), 0) / one.length
    : Infinity;

export const withoutFfmpeg =
  process.env['LOCKSTEP_REQUIRE_FFMPEG'] !== '1' &&
  spawnSync('ffmpeg', ['-version']).status !== 0 &&
  'ffmpeg is not on PATH (Debian: ffmpeg)';

/** `before` and `after` the path of the input: arguments with spaces between them. */
export function ffmpeg(
  before: string,
  from: string,
  after: string,
  to: string,
  input?: Uint8Array,
): Buffer {
  const args = [...`-v error -y ${before}`.trim().split(' '), '-i', from, ...after.split(' '), to];
  return execFileSync('ffmpeg', args, { input, timeout: 60_000, maxBuffer: 2 ** 26 });
}
