/** What the passes know of a processor. None of it changes a bit of a result. Sizes count elements. */
export interface Machine {
  /** The elements in a vector. */
  readonly lanes: number;
  /** The vector registers that a kernel may use. */
  readonly registers: number;
  /** Whether a multiply-add can repeat one element from memory in all lanes. */
  readonly hasBroadcastOperand: boolean;
  /** How much a loop can count on finding again in the second cache. */
  readonly cacheSize: number;
  /** The fewest steps of a fold's depth that are worth storing and loading its totals. */
  readonly shortestDepthBlock: number;
  /** What that costs for each vector. */
  readonly resumeCycles: number;
  /** A factor is packed if the depth has this length and this step, and each element so many uses. */
  readonly packsFrom: Readonly<Record<'depth' | 'step' | 'uses', number>>;
}

/** Measured on a Xeon, and small enough for the caches of a laptop. */
export const usualTuning = {
  cacheSize: 3 * 2 ** 15,
  shortestDepthBlock: 128,
  resumeCycles: 6,
  packsFrom: { depth: 64, step: 512, uses: 96 },
} as const satisfies Partial<Machine>;
