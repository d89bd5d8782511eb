/**
 * `--wire`: the formats to which each gradient and each sum of gradients is rounded, and the
 * weights that gradients are computed with. The coordinator keeps and updates float32 weights
 * ("master weights").
 */
export const wireFormats = ['float32', 'bf16', 'bf16-both', 'fp8-int8', 'int8-both'] as const;
export type WireFormat = (typeof wireFormats)[number];

/**
 * `bf16`: bfloat16. `fp8` and `int8`: a byte for each number, and one for the scale of each block.
 */
export const shortFormats = ['bf16', 'fp8', 'int8'] as const;
export type ShortFormat = (typeof shortFormats)[number];

/**
 * Elements that share a scale in `fp8` and `int8`. Blocks are counted from an array's beginning, so
 * it may be cut only between them.
 */
export const scaledBlock = 32;

const formats = {
  float32: {},
  bf16: { gradient: 'bf16' },
  'bf16-both': { gradient: 'bf16', weight: 'bf16' },
  // Neighbouring gradients differ by orders of magnitude, and Adam makes as much of the small ones.
  // Neighbouring weights are alike.
  'fp8-int8': { gradient: 'fp8', weight: 'int8' },
  'int8-both': { gradient: 'int8', weight: 'int8' },
} as const;

/** The formats of a value of `--wire`. What has none stays float32. */
export function formatsOf(wire: WireFormat = 'float32'): {
  readonly gradient?: ShortFormat;
  readonly weight?: ShortFormat;
} {
  return formats[wire];
}

/** Says of an array that its first `count` elements are numbers of a short format. */
export interface Rounded {
  readonly format: ShortFormat;
  readonly count: number;
}

export const notRounded: Rounded = { format: 'bf16', count: 0 };

/** Bytes that `count` elements take in a message. */
export function bytesIn(format: ShortFormat | undefined, count: number): number {
  return format === undefined
    ? 4 * count
    : format === 'bf16'
      ? 2 * count
      : count + Math.ceil(count / scaledBlock);
}

/**
 * Bytes that an element of a gradient, and one of the weights it is computed with, take in a
 * message.
 */
export function wireBytes(wire?: WireFormat): {
  readonly gradient: number;
  readonly weight: number;
} {
  const { gradient, weight } = formatsOf(wire);
  return {
    gradient: bytesIn(gradient, scaledBlock) / scaledBlock,
    weight: bytesIn(weight, scaledBlock) / scaledBlock,
  };
}
