/**
 * `sample --from` and `--mask`: which frames of a file the model gets, and which pixels it
 * generates.
 */
import { LockstepError, msg, option, type UserMessage } from '@lockstep/shared';
import { type Remark, type Start, UnusableSource } from '../medium.ts';
import { type Footage, scaledFrames, stepOf } from './footage.ts';
import type { VideoFormat } from './format.ts';
import { oneFrame, openFile } from './open-footage.ts';

/**
 * How bright a mask's pixel is at least, of 255, to be filled in. Scaling down makes a thin white
 * stroke dark grey.
 */
const markedFrom = 32;

/**
 * Throws `usage` for a mask that does not fit, and `data-invalid` for files that cannot be read.
 */
export async function startFrom(
  { from, mask }: { readonly from: string; readonly mask: string | undefined },
  format: VideoFormat,
  remark: Remark,
): Promise<Start> {
  const open = async (path: string): Promise<Footage> =>
    (await openFile(path, remark, oneFrame))[0]!;
  const footage = await naming(from, open(from));
  if (mask === undefined) return naming(from, continuing(footage, format));
  const marks = await naming(mask, open(mask));
  const isLike = ({ width, height }: Footage | VideoFormat): boolean =>
    Math.abs(width * marks.height - height * marks.width) <
    Math.max(width, height, marks.width, marks.height);
  if (!isLike(footage) && !isLike(format))
    refuse(
      msg`${option({ mask })} has ${marks.width} x ${marks.height} pixels, and ${from} ${footage.width} x ${footage.height}: their proportions differ. Paint the mask on a copy of a frame.`,
    );
  const step = stepOf(footage, format);
  if (footage.length > format.frames * step)
    remark(`are longer than a clip: the first ${format.frames} frames that are read are filled in`);
  const sample = await naming(from, firstClip(footage, format, step));
  // An animated mask lasts as long as the video, whatever its own delays are.
  const maskStep =
    marks.length === 1 || footage.length === Infinity
      ? step
      : (step * marks.length) / footage.length;
  const marked = (await naming(mask, firstClip(marks, { ...format, channels: 1 }, maskStep))).map(
    (grey) => Number(grey >= markedFrom),
  );
  if (new Set(marked).size === 1)
    refuse(
      msg`${option({ mask })} marks ${marked[0] === 0 ? 'none' : 'all'} of the clip. Paint it white where the clip is filled in, and black where it is kept; what is transparent counts as white.`,
    );
  return { sample, mask: marked };
}

/** The last frames of the footage become the first half of the clip. */
async function continuing(footage: Footage, format: VideoFormat): Promise<Start> {
  const kept: Uint8Array[] = [];
  for await (const frame of scaledFrames(footage, format))
    if (kept.push(frame) > format.frames / 2) kept.shift();
  if (kept.length === 0) throw new UnusableSource('it has no frames');
  const pixels = format.width * format.height;
  return {
    sample: Buffer.concat(
      Array.from({ length: format.frames }, (_, at) => kept[at] ?? kept.at(-1)!),
    ),
    mask: new Uint8Array(format.frames * pixels).fill(1, kept.length * pixels),
  };
}

/** Footage that is shorter than a clip is repeated, as in training. */
async function firstClip(footage: Footage, format: VideoFormat, step: number): Promise<Uint8Array> {
  const frames: Uint8Array[] = [];
  for await (const frame of scaledFrames(footage, format, step))
    if (frames.push(frame) === format.frames) break;
  if (frames.length === 0) throw new UnusableSource('it has no frames');
  return Uint8Array.from(
    Buffer.concat(Array.from({ length: format.frames }, (_, at) => frames[at % frames.length]!)),
  );
}

/** There may be two files, so an error names its own. */
function naming<Result>(path: string, reading: Promise<Result>): Promise<Result> {
  return reading.catch((cause: unknown) => {
    throw cause instanceof UnusableSource
      ? new LockstepError('data-invalid', `${path} cannot be used: ${cause.message}.`, { cause })
      : cause;
  });
}

function refuse(sentence: UserMessage): never {
  throw new LockstepError('usage', sentence);
}
