/** The journals that `fit` of earlier releases has written. */

/**
 * Whether the hash of a call in a journal was made from another form of a model's copy than today's,
 * and so cannot be made again. Hashes begin with `2:` in 0.17.0, and have no prefix before.
 */
export const isFormerSetup = (hash: string): boolean =>
  !hash.includes(':') || hash.startsWith('2:');
