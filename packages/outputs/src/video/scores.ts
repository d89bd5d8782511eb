/**
 * Measures of clips that need no other model. Each fails in its own way: still clips, flicker,
 * grain, blur, or one clip again and again.
 */
import { evenlySpaced, framesOf, type Sample, type VideoFormat } from '@lockstep/data/media';
import type { Measure, References, Samples } from '../media/media-output.ts';

/**
 * The most clips of which a frame is compared with the training data, and the most levels of the
 * training data in that comparison.
 */
const mostQueries = 64;
const mostReferenceLevels = 2 ** 25;
/**
 * A clip is a copy if its squared distance from a training clip is less than this share of the
 * variance of its levels.
 */
const copyWithin = 0.01;

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);

/** Sums squared differences. It stops counting at `limit`. */
function squaredDistance(one: Sample, other: Sample, limit = Infinity): number {
  let sum = 0;
  for (let at = 0; at < one.length && sum < limit; at += 1)
    sum += (one[at]! - other[at]!) * (one[at]! - other[at]!);
  return sum;
}

const leastSquared = (one: Sample, others: readonly Sample[], limit = Infinity): number =>
  others.reduce((least, other) => Math.min(least, squaredDistance(one, other, least)), limit);

const meanSize = (values: Int16Array): number =>
  values.reduce((sum, value) => sum + Math.abs(value), 0) / values.length;
const minus = (one: Uint8Array, other: Uint8Array): Int16Array =>
  new Int16Array(one).map((level, at) => level - other[at]!);
const changesOf = (frames: readonly Uint8Array[]): Int16Array[] =>
  frames.slice(1).map((frame, at) => minus(frame, frames[at]!));

export function measure(
  { samples }: Samples,
  { training }: References,
  format: VideoFormat,
): Measure[] {
  const clips = samples.map((sample) => framesOf(sample, format));
  const queried = evenlySpaced(clips, mostQueries);
  const known = evenlySpaced(
    training.samples,
    Math.ceil(mostReferenceLevels / (samples[0]?.length ?? 1)),
  ).map((each) => framesOf(each, format));
  const knownFrames = known.flat();
  const knownChanges = known.flatMap(changesOf);
  const frames = queried.map((clip, index) => clip[index % clip.length]!);
  const changes = queried.map((clip, index) => changesOf(clip)[index % (clip.length - 1)]!);
  const sizes = changes.map((change) => squaredDistance(change, new Int16Array(change.length)));
  const unexplained = mean(
    changes.map((change, index) => leastSquared(change, knownChanges, sizes[index])),
  );
  const rowBytes = format.width * format.channels;
  const rootMean = (squared: number): number => Math.sqrt(squared / (rowBytes * format.height));
  return [
    {
      name: 'motion',
      value: mean(clips.map((clip) => mean(changesOf(clip).map(meanSize)))),
      unit: 'levels',
      method:
        'Mean absolute difference between a frame and the next. Good: as in held-out clips. Flicker counts too.',
    },
    {
      name: 'familiar motion',
      value: mean(sizes) === 0 ? 0 : 100 * (1 - unexplained / mean(sizes)),
      unit: '%',
      method:
        'Share of the squared change between frames that the most similar change in training clips explains. Flicker lowers it.',
    },
    {
      name: 'detail',
      value: mean(clips.flat().map((frame) => meanSize(minus(frame.subarray(rowBytes), frame)))),
      unit: 'levels',
      method:
        'Mean absolute difference between a pixel and the one below. Less than in held-out clips is blur, more is grain.',
    },
    {
      name: 'nearest frame',
      value: mean(frames.map((frame) => rootMean(leastSquared(frame, knownFrames)))),
      unit: 'levels',
      method:
        'Root mean square distance to the most similar training frame. More than for held-out clips means flaws, much less copies.',
    },
    {
      name: 'variety',
      value: mean(
        frames.flatMap((frame, index) =>
          frames.slice(0, index).map((other) => rootMean(squaredDistance(frame, other))),
        ),
      ),
      unit: 'levels',
      method:
        'Root mean square distance between frames of different clips. Good: as in held-out clips.',
    },
  ];
}

/** Makes clips of real frames, each from another clip than the one before. */
export function baseline(
  { training, heldOut }: References,
  format: VideoFormat,
): Samples & { readonly name: string } {
  const { samples, labels } = heldOut.samples.length > 0 ? heldOut : training;
  const clips = samples.map((sample) => framesOf(sample, format));
  const stride = Math.max(1, Math.floor(clips.length / format.frames));
  const mixed = clips.map((clip, index) =>
    Buffer.concat(clip.map((_, time) => clips[(index + time * stride) % clips.length]![time]!)),
  );
  return { name: 'frames of different clips', samples: mixed, labels };
}

export function warnOfCopies(
  samples: readonly Sample[],
  training: Iterable<Sample>,
): string | undefined {
  const limitOf = (levels: Uint8ClampedArray): number => {
    const average = levels.reduce((sum, level) => sum + level, 0) / levels.length;
    return (
      copyWithin * levels.reduce((sum, level) => sum + (level - average) * (level - average), 0)
    );
  };
  let own = samples
    .map((sample) => Uint8ClampedArray.from(sample))
    .map((levels) => ({ levels, limit: limitOf(levels) }));
  for (const clip of training)
    own = own.filter(({ levels, limit }) => squaredDistance(levels, clip, limit) >= limit);
  const copies = samples.length - own.length;
  return copies === 0
    ? undefined
    : `${copies} of ${samples.length} clips ${copies === 1 ? 'is nearly a copy of a training clip' : 'are nearly copies of training clips'}. More videos, or fewer --epochs, give more new ones.`;
}
