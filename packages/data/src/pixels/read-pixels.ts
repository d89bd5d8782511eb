/** Reads arrays as images of bytes with their channels last, as a `PixelsSpec` says. */
import { elementCount } from '@lockstep/shared';
import { type Dataset, distinguished, type Field } from '../common/dataset.ts';
import { checkedField } from '../common/file-dataset.ts';
import { type Numbers, readField } from '../common/reading.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { present } from '../common/wording.ts';
import {
  isByteRange,
  type PixelRange,
  type PixelReading,
  type PixelsSpec,
} from '../specs/pixels.ts';

/** How far from a whole level float32 may put a pixel. */
export const levelTolerance = 0.001;

/** A value as a level of brightness, from 0 to 255, before rounding. */
export const levelOf = (value: number, [black, white]: PixelRange): number =>
  ((value - black) * 255) / (white - black);

/** The images come first, since recipes read the first images as `real`. */
export function withPixels(dataset: Dataset, spec: PixelsSpec): Dataset {
  // A test split may lack an array.
  const arrays = spec.flatMap((reading) => {
    const stored = dataset.fields.find(({ name }) => name === reading.field);
    return stored === undefined ? [] : [{ reading, stored: checkShape(stored, reading, dataset) }];
  });
  if (arrays.length === 0) return dataset;
  const fields: Field[] = [
    ...arrays.map(({ reading, stored }): Field => ({
      ...stored,
      shape: reading.shape,
      dtype: 'uint8',
    })),
    ...dataset.fields.filter((field) => arrays.every(({ stored }) => stored !== field)),
  ];
  const decision: Decision = {
    topic: 'pixels',
    summary: arrays.map(({ reading, stored }) => describe(stored, reading)).join(' '),
  };
  const changes = spec.filter((each) => each.isChannelsFirst || !isByteRange(each.range));
  const variant = changes.map(
    (each) => `${each.field} ${each.range.join()} ${each.isChannelsFirst}`,
  );
  return {
    ...(changes.length === 0 ? dataset : distinguished(dataset, `as pixels: ${variant.join()}`)),
    fields,
    decisions: [...(dataset.decisions ?? []), decision],
    read(name, ids, out, random) {
      const array = arrays.find(({ stored }) => stored.name === name);
      if (array === undefined) return dataset.read(name, ids, out, random);
      checkedField({ fields, count: dataset.count }, name, ids, out);
      const { stored, reading } = array;
      const locate = (row: number): string =>
        `${stored.path ?? dataset.source}, field '${name}': sample ${ids[row]}`;
      convertPixels(readField(dataset, stored, ids), reading, out, locate);
    },
  };
}

function checkShape(stored: Field, { shape, isChannelsFirst }: PixelReading, of: Dataset): Field {
  const expected = isChannelsFirst ? [shape[2]!, shape[0]!, shape[1]!] : shape;
  const sides = (sizes: readonly number[]): string => sizes.filter((size) => size > 1).join();
  const isFlat = stored.shape.length === 1 || shape.length === 1;
  if (
    isFlat
      ? elementCount(stored.shape) === elementCount(shape)
      : sides(stored.shape) === sides(expected)
  )
    return stored;
  return refuseData(
    `${stored.path ?? of.source} has samples of ${stored.shape.join(' x ')} in '${stored.name}', and the run reads images of ${expected.join(' x ')} there. Save all splits in one shape.`,
  );
}

/** Converts whole images. `locate` names one by its position. Throws `data-invalid`. */
export function convertPixels(
  values: Numbers,
  { shape, isChannelsFirst, range, isRounded }: PixelReading,
  out: Uint8Array,
  locate: (row: number) => string,
): void {
  const planes = isChannelsFirst ? shape[2]! : 1;
  const size = elementCount(shape);
  const tolerance = isRounded ? 0.5 : levelTolerance;
  let from = 0;
  for (let row = 0; row < values.length / size; row += 1)
    for (let plane = 0; plane < planes; plane += 1)
      for (let to = row * size + plane; to < (row + 1) * size; to += planes, from += 1) {
        const level = levelOf(values[from]!, range);
        out[to] = Math.round(level);
        // A level below 0 or above 255 has wrapped around, and NaN has become 0.
        if (!(Math.abs(out[to]! - level) <= tolerance))
          refuseData(
            `${locate(row)} holds ${Number(values[from]!.toPrecision(7))}, and the run reads ${isRounded ? '' : 'whole '}pixels from ${range[0]} to ${range[1]} there. Scale it as the training images are, or save all images as uint8, from 0 to 255.`,
          );
      }
}

function describe(stored: Field, reading: PixelReading): string {
  const { shape, isChannelsFirst, range, isRounded } = reading;
  const isUnflattened = stored.shape.length === 1 && shape.length > 1;
  const steps = present([
    isChannelsFirst && 'channels first',
    `${range[0]} is black and ${range[1]} is white`,
    isRounded && stored.dtype === 'float32' && 'rounded to 256 levels',
  ]);
  return `Pixels: '${stored.name}' (${isUnflattened ? 'rows of ' : ''}${stored.shape.join(' x ')}) is read as images of ${shape.join(' x ')}: ${steps.join(', ')}.`;
}
