/** Which arrays may be images, by their shapes, types and names. Pure. */
import { elementCount } from '@lockstep/shared';
import type { Field } from '../common/dataset.ts';

export interface ImageLayout {
  readonly shape: readonly [height: number, width: number, channels: number];
  readonly isChannelsFirst: boolean;
}

const channelCounts = [1, 3, 4];
/** The least side of an image that is stored as a row. */
export const leastSide = 8;

/**
 * The ways in which a sample of this shape can be an image, the likeliest first. A row of colour
 * pixels has two.
 */
export function layoutsOf(shape: readonly number[]): ImageLayout[] {
  const [first = 0, second = 0, third = 0] = shape;
  if (shape.length === 2) return [{ shape: [first, second, 1], isChannelsFirst: false }];
  if (shape.length === 3) {
    if (channelCounts.includes(third))
      return [{ shape: [first, second, third], isChannelsFirst: false }];
    return channelCounts.includes(first)
      ? [{ shape: [second, third, first], isChannelsFirst: first > 1 }]
      : [];
  }
  const channels = [1, 3].find((count) => Number.isInteger(Math.sqrt(first / count))) ?? Infinity;
  const side = Math.sqrt(first / channels);
  if (shape.length !== 1 || side < leastSide) return [];
  const last: ImageLayout = { shape: [side, side, channels], isChannelsFirst: false };
  return channels === 1 ? [last] : [last, { ...last, isChannelsFirst: true }];
}

export const hasImageName = ({ name }: Pick<Field, 'name'>): boolean =>
  /^(images?|imgs?|pixels|pixel_values)$/i.test(name);

/**
 * The arrays that may be images, the likeliest first: bytes before other numbers, unless these are
 * named as images, and rows last, since they may be a flat copy, or one-hot labels.
 */
export function imageCandidates(fields: readonly Field[]): Field[] {
  const rankOf = (field: Field): number => {
    if (field.shape.length === 1 && /^(y|labels?|targets?)$/i.test(field.name)) return 6;
    const tier = field.dtype === 'uint8' ? 2 : hasImageName(field) ? 0 : 4;
    return field.name === 'image' ? -1 : tier + Number(field.shape.length === 1);
  };
  return fields
    .filter(({ shape }) => layoutsOf(shape).length > 0 && elementCount(shape) > 1)
    .toSorted((one, other) => rankOf(one) - rankOf(other));
}
