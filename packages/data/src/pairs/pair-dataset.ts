/** Two images in each sample as a data set: random crops of both, or both scaled to one size. */
import { sequence } from '@lockstep/shared';
import { type Dataset, type Field, fieldBytes } from '../common/dataset.ts';
import { checkedField } from '../common/file-dataset.ts';
import { hashImages } from '../images/hash-images.ts';
import { createDecoder, type DecodeImage, formatWithEnding } from '../images/images.ts';
import { toPixels } from '../images/pixels.ts';
import { type CachedImage, createPixelCache } from '../images/pixel-cache.ts';
import type { Both, PairSet } from '../layouts/pair-set.ts';
import type { PairLayout, PairsSpec } from '../specs/pairs.ts';
import { mapBoth } from './match-pairs.ts';

export interface PairSource {
  readonly path: string;
  readonly set: PairSet;
  readonly sides: PairLayout['sides'];
  /** The pixels of all files of each side. */
  readonly filePixels: Both<number>;
  /** The usual endings of the formats that occur. */
  readonly formats: readonly string[];
  /** The user's `--exclude`, for advice on damaged images. */
  readonly excluded: string | undefined;
}

/** An epoch has as many samples as the larger side has images. */
export async function openPairs(spec: PairsSpec, source: PairSource): Promise<Dataset> {
  const { path, set, sides } = source;
  const decode = await createDecoder(source.formats.map(formatWithEnding));
  const { readImage, notes } = await createImageReader(spec, source, decode);
  const fields = spec.fields.map(({ name, shape }): Field => ({ name, shape, dtype: 'uint8' }));
  const counts = mapBoth(set.files, ({ length }) => length);
  const count = Math.max(...counts);
  const larger = counts[1] > counts[0] ? 1 : 0;
  const sideOf = (name: string): 0 | 1 => (name === fields[0]!.name ? 0 : 1);
  const reading = JSON.stringify([spec, sides, set.isPaired]);
  const files = [...new Set(set.files.flat())];
  const scale = spec.fields[1].shape[0] / spec.fields[0].shape[0];
  return {
    source: `${set.isPaired ? 'pairs of' : 'unpaired'} images in ${path}`,
    count,
    fields,
    isResident: false,
    notes,
    ...(!set.isPaired && { isUnpaired: true }),
    paths: files.map((file) => file.path),
    nameOf: (id) => [...new Set(set.files.map((own) => own[id % own.length]!.name))].join(' and '),
    stamp: [path, reading, ...files.map((file) => `${file.name} ${file.stamp}`)].join('\n'),
    computeSha256(logLine) {
      const decodeAt = (at: number, content: Buffer): boolean => {
        if (at < counts[0]) readImage(0, at, content);
        else readImage(1, at - counts[0], content);
        return false;
      };
      const both = { files: set.files.flat(), prefix: '' };
      return hashImages(both, reading, decodeAt, source.excluded, logLine);
    },
    ...(spec.takesCrops && {
      readWhole: (name, id) => readImage(sideOf(name), id % counts[sideOf(name)]).read(),
    }),
    read(name, ids, out, random) {
      const field = checkedField({ fields, count }, name, ids, out);
      const side = sideOf(name);
      const [height, width] = field.shape as [number, number];
      const bytes = fieldBytes(field);
      ids.forEach((id, row) => {
        // Partners draw the same numbers, and unpaired images their own.
        const draw = random && sequence(random[row]!, 0, 0, set.isPaired ? 0 : side);
        const isDrawn = draw !== undefined && !set.isPaired && side !== larger;
        const image = readImage(side, (isDrawn ? draw() : id) % counts[side]);
        // A larger target moves in steps of its input's pixels.
        const step = side === 1 && Number.isInteger(scale) ? scale : 1;
        const startOf = (spare: number): number => {
          const places = Math.floor(Math.max(0, spare) / step) + 1;
          return step * (draw === undefined ? Math.floor(places / 2) : draw() % places);
        };
        const window = { top: startOf(image.height - height), left: startOf(image.width - width) };
        out.set(image.read({ ...window, height, width }).pixels, row * bytes);
      });
    },
    close() {},
  };
}

/** `content`: the image's file, if the caller has read it. */
type ReadImage = (side: 0 | 1, index: number, content?: Buffer) => CachedImage;

async function createImageReader(
  { fields, trimsTargets }: PairsSpec,
  { set, sides, filePixels }: PairSource,
  decode: DecodeImage,
): Promise<{ readonly readImage: ReadImage; readonly notes: readonly string[] }> {
  const [first, second] = mapBoth(fields, ({ shape: [, , channels], size }, side) => {
    const half = 'half' in sides[side] ? sides[side].half : undefined;
    const count = new Set(set.files[side].map(({ path }) => path)).size;
    const pixels = filePixels[side] / (half === undefined ? 1 : 2);
    const bytes = channels * (size === undefined ? pixels : count * size.width * size.height);
    return {
      channels,
      half,
      size,
      count,
      pixels,
      bytes,
      variant: JSON.stringify([channels, half, size]),
    };
  });
  const cache = await createPixelCache({
    count: first.count + second.count,
    filePixels: first.pixels + second.pixels,
    bytes: first.bytes + second.bytes,
  });
  const decoderOf = (path: string, side: 0 | 1) => (content: Buffer) => {
    const { channels, half, size } = side === 0 ? first : second;
    return toPixels(decode(path, content), channels, { half, size });
  };
  const open: ReadImage = (side, index, content) => {
    const { path } = set.files[side][index]!;
    return cache.open(path, (side === 0 ? first : second).variant, decoderOf(path, side), content);
  };
  const scale = fields[1].shape[0] / fields[0].shape[0];
  const readImage: ReadImage = (side, index, content) => {
    const image = open(side, index, content);
    if (side === 0 || trimsTargets !== true) return image;
    const input = open(0, index);
    const size = { width: scale * input.width, height: scale * input.height };
    return {
      ...image,
      ...size,
      read: (window = { ...size, top: 0, left: 0 }) => image.read(window),
    };
  };
  return { readImage, notes: cache.notes };
}
