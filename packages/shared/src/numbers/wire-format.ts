/**
 * `--wire`: with `bf16`, each gradient and each sum of gradients is rounded to bfloat16. With `bf16-both`, gradients are also computed with
 * weights that are rounded to bfloat16; the coordinator keeps and updates float32 ones ("master weights").
 */
export const wireFormats = ['float32', 'bf16', 'bf16-both'] as const;
export type WireFormat = (typeof wireFormats)[number];

/** Bytes that an element of a gradient, and one of the weights it is computed with, take in a message. */
export const wireBytes: Readonly<Record<WireFormat, { readonly gradient: number; readonly weight: number }>> = {
  float32: { gradient: 4, weight: 4 },
  bf16: { gradient: 2, weight: 4 },
  'bf16-both': { gradient: 2, weight: 2 },
};
