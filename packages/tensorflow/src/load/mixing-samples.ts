/** Finds out whether a function gives a sample other results in a batch than alone. */
import type { Tensor, Tf } from '@lockstep/shared';
import type { BatchFunction } from '../jit/per-sample.ts';

/** Of a result's largest value. Compiling changes it far less. */
const tolerance = 1e-3;

/**
 * Computes two different samples of `inputs` as a batch, and compares with `alone`, the results that
 * each sample gets by itself. Undefined if all samples are equal, since those would not show it.
 */
export function isMixingSamples(
  tf: Tf,
  eager: BatchFunction,
  inputs: Parameters<BatchFunction>[0],
  alone: readonly Tensor[],
): boolean | undefined {
  const other = findOtherSample(Object.values(inputs));
  if (other === undefined) return undefined;
  return tf.tidy(() => {
    const pairOf = (all: Tensor): Tensor =>
      tf.concat([tf.slice(all, 0, 1), tf.slice(all, other, 1)]);
    const pair = Object.entries(inputs).map(([name, all]) => [name, pairOf(all)] as const);
    let together: readonly Tensor[];
    try {
      together = eager(Object.fromEntries(pair));
    } catch {
      // Its code takes only one sample, and so has no other result.
      return false;
    }
    return alone.some((all, index) => differ(pairOf(all), together[index]!));
  });
}

/** The index of the last sample that differs from the first. */
function findOtherSample(inputs: readonly Tensor[]): number | undefined {
  const count = inputs[0]!.shape[0];
  if (count === 1) return undefined;
  const all = inputs.map((input) => input.dataSync());
  for (let sample = count - 1; sample > 0; sample -= 1)
    for (const values of all) {
      const width = values.length / count;
      for (let at = 0; at < width; at += 1)
        if (!Object.is(values[at], values[sample * width + at])) return sample;
    }
  return undefined;
}

function differ(first: Tensor, second: Tensor): boolean {
  if (first.size !== second.size) return true;
  const [left, right] = [first.dataSync(), second.dataSync()];
  let largest = 0;
  for (const value of right)
    if (Number.isFinite(value)) largest = Math.max(largest, Math.abs(value));
  const allowed = tolerance * largest + 1e-5;
  return left.some(
    (value, at) =>
      Number.isNaN(value) !== Number.isNaN(right[at]) || Math.abs(value - right[at]!) > allowed,
  );
}
