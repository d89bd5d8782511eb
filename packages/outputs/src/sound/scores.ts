/**
 * Measures of sounds that need no pretrained model: they compare spectrograms. Distances are root
 * mean squares, in decibels.
 */
import { grouped } from '@lockstep/data/core';
import { rangeDecibels, type Sample, type SoundFormat } from '@lockstep/data/media';
import { createDistanceBlocks, joinRows, sequence } from '@lockstep/shared';
import type { Measure, References, Samples } from '../media/media-output.ts';

const decibelsPerLevel = rangeDecibels / 255;
/**
 * Spectrograms are compared as thumbnails with this many frames at most, and half their bands. That
 * hides that a copy is a little blurred.
 */
const thumbnailFrames = 32;
const blockRows = 32;
/** A sound is a copy if the training sound nearest to it is this many times as near as the next. */
const copyRatio = 2;
/**
 * The share of copies from which there is a warning. Among similar sounds, even a new one may lie
 * that near to another.
 */
const warnedShare = 0.125;
const baselineCount = 512;

const meanOf = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
const levelOf = (sample: Sample, at: number): number => Math.max(0, Math.min(255, sample[at]!));

/** The length of a thumbnail's difference from another is their distance. */
function thumbnailOf(sample: Sample, { bands, frames }: SoundFormat): Float32Array {
  const pool = Math.max(2, Math.ceil(frames / thumbnailFrames));
  const columns = Math.ceil(frames / pool);
  const thumbnail = new Float32Array((bands / 2) * columns);
  const scale = decibelsPerLevel / (2 * pool) / Math.sqrt(thumbnail.length);
  for (let band = 0; band < bands; band += 1)
    for (let frame = 0; frame < frames; frame += 1)
      thumbnail[(band >> 1) * columns + Math.floor(frame / pool)]! +=
        scale * levelOf(sample, band * frames + frame);
  return thumbnail;
}

interface Neighbours {
  /** The nearest training sample, and its distance. */
  index: number;
  distance: number;
  /** The distance of the second nearest. Equal training samples count as one. */
  next: number;
}

function neighboursOf(
  samples: readonly Sample[],
  training: Iterable<Sample>,
  format: SoundFormat,
): Neighbours[] {
  const thumbnails = samples.map((sample) => thumbnailOf(sample, format));
  const found = samples.map(() => ({ index: 0, distance: Infinity, next: Infinity }));
  if (samples.length === 0) return found;
  const blocks = createDistanceBlocks(thumbnails[0]!.length, blockRows);
  const own = Array.from({ length: Math.ceil(samples.length / blockRows) }, (_, block) =>
    joinRows(thumbnails.slice(block * blockRows, (block + 1) * blockRows)),
  );
  let first = 0;
  let waiting = [] as Float32Array[];
  const compare = (): void => {
    const others = joinRows(waiting);
    for (const [block, rows] of own.entries()) {
      const squares = blocks.between(rows, others);
      for (const [row, best] of found.slice(block * blockRows, (block + 1) * blockRows).entries())
        for (let other = 0; other < waiting.length; other += 1) {
          const distance = Math.sqrt(squares[row * blockRows + other]!);
          if (distance < best.distance)
            Object.assign(best, { index: first + other, distance, next: best.distance });
          else if (distance > best.distance) best.next = Math.min(best.next, distance);
        }
    }
    [first, waiting] = [first + waiting.length, []];
  };
  for (const sample of training)
    if (waiting.push(thumbnailOf(sample, format)) === blockRows) compare();
  if (waiting.length > 0) compare();
  return found;
}

function byClass({ samples, labels }: Samples): Map<number, Sample[]> {
  const classes = grouped(samples.keys(), (index) => labels[index]!);
  return new Map(
    [...classes].map(([label, indices]) => [label, indices.map((index) => samples[index]!)]),
  );
}

/**
 * Computes the standard deviation of levels among some samples, as a root mean square over the
 * spectrogram.
 */
function spreadOf(samples: readonly Sample[]): number {
  const means = new Float64Array(samples[0]!.length);
  for (const sample of samples)
    for (let at = 0; at < means.length; at += 1) means[at]! += levelOf(sample, at) / samples.length;
  let sum = 0;
  for (const sample of samples)
    for (let at = 0; at < means.length; at += 1) sum += (levelOf(sample, at) - means[at]!) ** 2;
  return Math.sqrt(sum / (samples.length - 1) / means.length);
}

/**
 * Returns undefined unless some class has two samples in the set, and two different ones in
 * training.
 */
function varietyOf(set: Samples, training: Samples): number | undefined {
  const real = byClass(training);
  const classes = [...byClass(set)].filter(
    ([label, samples]) => samples.length > 1 && (real.get(label)?.length ?? 0) > 1,
  );
  const realSpread = meanOf(classes.map(([label]) => spreadOf(real.get(label)!)));
  return realSpread > 1e-6
    ? meanOf(classes.map(([, samples]) => spreadOf(samples))) / realSpread
    : undefined;
}

function changeOf(sample: Sample, { bands, frames }: SoundFormat): number {
  let sum = 0;
  for (let at = 0; at < sample.length; at += 1)
    if (at % frames > 0) sum += Math.abs(levelOf(sample, at) - levelOf(sample, at - 1));
  return (decibelsPerLevel * sum) / (bands * (frames - 1));
}

export function measure(set: Samples, { training }: References, format: SoundFormat): Measure[] {
  const neighbours = neighboursOf(set.samples, training.samples, format);
  const hasClasses = new Set(training.labels).size > 1;
  const measures = [
    {
      name: 'right class',
      value: hasClasses
        ? 100 *
          meanOf(
            neighbours.map(({ index }, own) => Number(training.labels[index] === set.labels[own])),
          )
        : undefined,
      unit: '%',
      method: 'Share of the sounds whose nearest training sound has their class. Higher is better.',
    },
    {
      name: 'variety',
      value: varietyOf(set, training),
      unit: '',
      method:
        "Standard deviation of the spectrograms within a class, divided by that of the training sounds. 1 is the data's, 0 is one sound.",
    },
    {
      name: 'distance to training',
      value: meanOf(neighbours.map(({ distance }) => distance)),
      unit: 'dB',
      method:
        'Mean distance to the nearest training spectrogram. Far below that of held-out sounds means copies; far above, unlike the data.',
    },
    {
      name: 'change',
      value: meanOf(set.samples.map((sample) => changeOf(sample, format))),
      unit: 'dB',
      method:
        'Mean change of a band from one frame to the next. Less than in held-out sounds is smeared, more is rough.',
    },
  ];
  return measures.filter((each): each is Measure => each.value !== undefined);
}

export function baseline(
  { training }: References,
  { frames }: SoundFormat,
): Samples & { name: string } {
  const classes = [...byClass(training)];
  const next = sequence(0, 0, 0, 0);
  const drawn = Array.from(
    { length: baselineCount },
    (_, index) => classes[index % classes.length]!,
  );
  const samples = drawn.map(([, real]) => {
    const donors = Array.from({ length: frames }, () => real[next() % real.length]!);
    return Uint8Array.from({ length: real[0]!.length }, (_, at) => donors[at % frames]![at]!);
  });
  return { name: 'each frame from another sound', samples, labels: drawn.map(([label]) => label) };
}

export function warnOfCopies(
  samples: readonly Sample[],
  training: Iterable<Sample>,
  format: SoundFormat,
): string | undefined {
  const copies = neighboursOf(samples, training, format).filter(
    ({ distance, next }) => next < Infinity && copyRatio * distance < next,
  ).length;
  if (copies === 0 || copies < warnedShare * samples.length) return undefined;
  return `${copies} of the ${samples.length} sounds ${copies === 1 ? 'is' : 'are'} nearly the same as a training sound. For more original sounds, train the model on more recordings, or for fewer --epochs.`;
}
