/**
 * `--wire`: the formats to which each gradient and each sum of gradients is rounded, and the weights that gradients are computed with. The
 * coordinator keeps and updates float32 weights ("master weights").
 */
export const wireFormats = ['float32', 'bf16', 'bf16-both', 'int8-both'] as const;
export type WireFormat = (typeof wireFormats)[number];

/** `bf16`: bfloat16. `int8`: a byte for each number, and one for the scale of each block. */
export const shortFormats = ['bf16', 'int8'] as const;
export type ShortFormat = (typeof shortFormats)[number];

/** Elements that share a scale in `int8`. Blocks are counted from an array's beginning, so it may be cut only between them. */
export const scaledBlock = 32;

/** The formats of a value of `--wire`. What has none stays float32. */
export function formatsOf(wire: WireFormat = 'float32'): { readonly gradient?: ShortFormat; readonly weight?: ShortFormat } {
  const both = (format: ShortFormat) => ({ gradient: format, weight: format });
  return { float32: {}, bf16: { gradient: 'bf16' } as const, 'bf16-both': both('bf16'), 'int8-both': both('int8') }[wire];
}

/** Says of an array that its first `count` elements are numbers of a short format. */
export interface Rounded {
  readonly format: ShortFormat;
  readonly count: number;
}

export const notRounded: Rounded = { format: 'bf16', count: 0 };

/** Bytes that `count` elements take in a message. */
export function bytesIn(format: ShortFormat | undefined, count: number): number {
  return format === 'int8' ? count + Math.ceil(count / scaledBlock) : (format === 'bf16' ? 2 : 4) * count;
}

/** Bytes that an element of a gradient, and one of the weights it is computed with, take in a message. */
export function wireBytes(wire?: WireFormat): { readonly gradient: number; readonly weight: number } {
  const { gradient, weight } = formatsOf(wire);
  return { gradient: bytesIn(gradient, scaledBlock) / scaledBlock, weight: bytesIn(weight, scaledBlock) / scaledBlock };
}
