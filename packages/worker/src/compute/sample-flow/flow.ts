/**
 * What the proof knows of a tensor. Each kind has an invariant, which holds for the batch and for
 * each of its shards, with the same function f. With n samples, the tensor is n ** `degree` times
 *
 * - `shared`: a value on which no sample has an effect, such as a weight;
 * - `apart`: f(sample), for each sample. Element i belongs to sample floor(i / `stride`) % n;
 * - `mean`: the mean of f(sample) over the samples. A sum is a mean of degree 1.
 *
 * A mean of degree 0 over a batch is the average of its values for the shards, weighted by their
 * sizes, and so is its gradient. That is what the proof has to show of a loss.
 */
export interface Flow {
  readonly kind: 'shared' | 'apart' | 'mean';
  readonly degree: number;
  /** Absent if any will do: the elements are equal along the samples' axis, or noise that is drawn alike. */
  readonly stride?: number | undefined;
  /**
   * For elements that are equal along the samples' axis, but differ along others, as a broadcast row's
   * do: [b, r] says that they form b blocks, each of which repeats a row of r elements.
   */
  readonly pattern?: readonly [number, number] | undefined;
  /** For `apart`: a mean has been added to each f(sample), so only linear kernels may follow. */
  readonly hasMean?: boolean | undefined;
  /** The tensor is also divided by this. Its shards must be weighted by the count, not by size. */
  readonly divisor?: Divisor | undefined;
  /** For `mean`: the term whose total it is, but for a constant factor. */
  readonly totalOf?: number | undefined;
}

/** A count, such as that of unmasked words: a scalar `mean` through which no gradient flows. */
export interface Divisor {
  /** The term whose total the count is. */
  readonly totalOf: number;
  readonly degree: number;
  /**
   * What keeps it from zero: max(count, amount) is a floor, and count + amount an epsilon. With
   * `zero`, as in `tf.divNoNan`, a quotient by 0 is 0.
   */
  readonly guard: 'none' | 'floor' | 'epsilon' | 'zero';
  readonly amount: number;
  /** The term of the divisor with its guard. NaN if the parts of a sum differ in it. */
  readonly term: number;
  /** Whether a shared value, such as a penalty on weights, has been added to the quotient. */
  readonly hasSummand?: boolean;
}

/**
 * - `broadcast`: [n] is broadcast against [n, 1], which is rarely meant;
 * - `functionOfMean`: a root, a product or the like of means, which no average of shards gives;
 * - `mixed`: such a function, joined with a term that combines samples in another way;
 * - `sum`: a result that grows or shrinks with the number of samples;
 * - `untraceable`: the function reads values, or fails.
 */
export type Cause = 'broadcast' | 'functionOfMean' | 'mixed' | 'sum' | 'untraceable' | 'other';

/** Why nothing is known of a tensor, nor of those that are computed from it. */
export class Obstacle {
  /** A clause about the function, such as 'its Max combines samples'. */
  readonly reason: string;
  readonly cause: Cause;
  /** The index of the step at which it has arisen. */
  step: number | undefined;

  constructor(reason: string, cause: Cause = 'other', step?: number) {
    this.reason = reason;
    this.cause = cause;
    this.step = step;
  }
}
