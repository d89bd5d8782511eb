/** Chooses the size, colours and rate of clips from some of the videos. */
import { LockstepError, median, type Settings } from '@lockstep/shared';
import type { Extent } from '../../images/formats/format.ts';
import { scaleInto } from '../../images/resize.ts';
import { type Source, UnusableSource } from '../medium.ts';
import { evenlySpaced } from './evenly-spaced.ts';
import { type Footage, hasColour, stepOf } from './footage.ts';
import type { VideoFormat } from './format.ts';
import { footageOf } from './open-footage.ts';
import { hasTravellingSubject } from './subject.ts';

/** How many sources are looked at, and the side to which their frames are scaled for that. */
const mostSources = 32;
const smallSide = 32;
/** The most levels of a clip: 16 frames of 256 x 256 pixels in colour. */
const mostLevels = 3 * 2 ** 20;

interface SourceFacts extends Extent {
  readonly frameMs: number;
  readonly isGrey: boolean;
  readonly travels: boolean;
}

/**
 * Throws `usage` for settings, and `UnusableSource` if none of the sources that it tries is a
 * video.
 */
export async function chooseFormat(
  sources: readonly Source[],
  settings: Settings,
): Promise<{ format: VideoFormat; summary: string }> {
  const { frames, side, fps, cell, follow } = checked(settings);
  const seen: SourceFacts[] = [];
  let problem: string | undefined;
  for (const source of evenlySpaced(sources, mostSources)) {
    try {
      for await (const footage of footageOf(source, cell, () => {})) {
        if (footage.length < 2) continue;
        seen.push(await lookAt(footage, { fps, frames }));
        break;
      }
    } catch (error) {
      if (!(error instanceof UnusableSource)) throw error;
      problem ??= `${source.name}: ${error.message}`;
    }
  }
  if (seen.length === 0)
    throw new UnusableSource(
      problem ??
        'the folder has still images, which are neither numbered frames nor a grid of sprites; for sprite sheets, give the size of a frame, as in --set cell=64x64',
    );
  const aspect = median(seen.map(({ width, height }) => width / height));
  const longer = Math.min(side, median(seen.map(({ width, height }) => Math.max(width, height))));
  const [width, height] = [aspect, 1 / aspect].map((share) =>
    Math.max(1, Math.round(longer * Math.min(1, share))),
  ) as [number, number];
  const channels = seen.every(({ isGrey }) => isGrey) ? 1 : 3;
  if (frames * width * height * channels > mostLevels)
    throw new LockstepError(
      'usage',
      `Clips of ${frames} frames of ${width} x ${height} pixels are too large. Lower --set frames or --set side.`,
    );
  const frameMs = Math.round(median(seen.map((each) => each.frameMs)));
  const follows = follow ?? 2 * seen.filter(({ travels }) => travels).length > seen.length;
  const subject = follows ? ' The model follows one subject over a plain ground.' : '';
  return {
    format: {
      kind: 'video',
      frames,
      width,
      height,
      channels,
      fps,
      frameMs,
      follows,
      ...(cell && { cell }),
    },
    summary: `Clips have ${frames} frames of ${width} x ${height} pixels, in ${channels === 1 ? 'grey' : 'colour'}, ${frameMs} ms apart.${subject}`,
  };
}

/** Looks at the first clip of some footage. */
async function lookAt(
  footage: Footage,
  { fps, frames }: Pick<VideoFormat, 'fps' | 'frames'>,
): Promise<SourceFacts> {
  const step = stepOf(footage, { fps, frames });
  const small: Uint8Array[] = [];
  let isGrey = true;
  for await (const image of footage.frames(step, { width: smallSide, height: smallSide })) {
    isGrey &&= !hasColour(image);
    small.push(new Uint8Array(3 * smallSide * smallSide));
    scaleInto(image, [smallSide, smallSide, 3], false, small.at(-1)!);
    if (small.length === frames) break;
  }
  const { width, height, frameMs = 1000 / fps } = footage;
  return {
    width,
    height,
    frameMs: frameMs * step,
    isGrey: footage.isGrey ?? isGrey,
    travels: hasTravellingSubject(small, smallSide),
  };
}

function checked(settings: Settings) {
  const refuse = (name: string, wanted: string): never => {
    throw new LockstepError('usage', `--set ${name}=${settings[name]}: ${name} must be ${wanted}.`);
  };
  const whole = (name: string, least: number, most: number): number => {
    const value = Number(settings[name]);
    return Number.isInteger(value) && value >= least && value <= most
      ? value
      : refuse(name, `a whole number from ${least} to ${most}`);
  };
  const fps = Number(settings['fps']);
  if (!(fps >= 0.01 && fps <= 240)) refuse('fps', 'a number from 0.01 to 240');
  const [, width, height = width] =
    /^([1-9]\d*)(?:x([1-9]\d*))?$/.exec(String(settings['cell'])) ?? [];
  if (width === undefined && settings['cell'] !== 'auto')
    refuse('cell', 'the width and height of a frame in a sprite sheet, such as 64x64, or auto');
  const cell = width === undefined ? undefined : { width: Number(width), height: Number(height) };
  const follow = String(settings['follow']);
  if (!['auto', 'true', 'false'].includes(follow)) refuse('follow', 'true, false or auto');
  return {
    frames: whole('frames', 2, 64),
    side: whole('side', 4, 256),
    fps,
    cell,
    follow: follow === 'auto' ? undefined : follow === 'true',
  };
}
