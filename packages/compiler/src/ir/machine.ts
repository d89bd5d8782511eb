/** What the passes know of a processor. None of it changes a bit of a result. Sizes count elements. */
export interface Machine {
  /** The elements in a vector. */
  readonly lanes: number;
  /** The vector registers that a kernel may use. */
  readonly registers: number;
  /** Whether a multiply-add can repeat one element from memory in all lanes. */
  readonly hasBroadcastOperand: boolean;
  /** How much of one factor stays in the second cache while the other passes by. */
  readonly cacheSize: number;
  /** The longest fold that may have formulas after it. A longer one is computed in blocks. */
  readonly longestUnblockedDepth: number;
  /** A factor is packed if the depth has this length and this step, and each element so many uses. */
  readonly packsFrom: Readonly<Record<'depth' | 'step' | 'uses', number>>;
}

/** Measured on a Xeon, and small enough for the caches of a laptop. */
export const usualTuning = {
  cacheSize: 2 ** 16,
  longestUnblockedDepth: 1200,
  packsFrom: { depth: 64, step: 512, uses: 96 },
} as const satisfies Partial<Machine>;
