/**
 * The coordinator averages the losses and metrics of a batch's shards, which is right if each is a
 * mean over all samples. One that divides by the number of samples that count, such as unmasked
 * words, is not, unless the recipe returns that number as `weight`. These checks look for a
 * counterexample where `../sample-flow` has no proof. They compute as outside of training, where samples do
 * not influence one another.
 */
import type { Rows } from '@lockstep/models/core';
import { type DataInput, dataInputsOf, elementCount, type Recipe } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { concatRows, halvesOf } from '../inputs/select-rows.ts';
import type { Stats } from '../inputs/tensors.ts';
import { fixedRows, fixedSamples, unitSamples } from '../inputs/fixed-rows.ts';

/**
 * Computes the loss and metrics of a phase, or the metrics of an evaluation, over `count` samples.
 */
export type MeansOf = (count: number, rows: Rows) => Promise<Stats>;

/**
 * Relative difference from which a mean depends on how a batch is cut: far above rounding, far
 * below the influence of one sample.
 */
const dependenceTolerance = 1e-3;
const roundingTolerance = 1e-5;
/**
 * Replaces `roundingTolerance` on a GPU with TF32. Kernels are chosen by shape, so a batch may be
 * computed with three decimal digits and its halves with seven.
 */
const tf32Tolerance = 1e-2;
/**
 * Least number of labels, or words, in the made-up samples of a test: among this many, a recipe
 * counts some and ignores others.
 */
const enoughElements = 16;

/**
 * Tests whether loss and metrics of a batch are the averages of its halves'. True if the recipe
 * refuses these samples.
 */
export async function areMeansOfShards(
  recipe: Recipe,
  inputs: readonly string[],
  count: number,
  meansOf: MeansOf,
): Promise<boolean> {
  const whole = fixedRows(unscaled(recipe), inputs, 2 * count, (input) => halfPadded(input, count));
  try {
    const { metrics, weight } = await meansOf(2 * count, whole);
    if (weight === 0 || !Object.values(metrics).every(Number.isFinite)) return true;
    const [first, second] = halvesOf(whole);
    const parts = [await meansOf(count, first), await meansOf(count, second)];
    return Object.entries(metrics).every(([name, value]) => {
      const largest = Math.max(
        Math.abs(value),
        ...parts.map((each) => Math.abs(each.metrics[name]!)).filter(Number.isFinite),
      );
      return Math.abs(value - meanOf(parts, name)) <= dependenceTolerance * largest;
    });
  } catch {
    return true;
  }
}

/**
 * Names the metrics that are functions of means, such as roots or ratios. With two groups of samples
 * A and B, a mean has the same total over the batches AB and BA as over AA and BB. Both sides have
 * the same samples in the same places, so noise and the choice of kernels cancel out.
 */
export async function findFunctionsOfMeans(
  recipe: Recipe,
  inputs: readonly string[],
  count: number,
  meansOf: MeansOf,
): Promise<string[]> {
  const whole = fixedRows(unscaled(recipe), inputs, 2 * count, (input) => halfPadded(input, count));
  const [a, b] = halvesOf(whole);
  const all: Stats[] = [];
  for (const rows of [whole, concatRows(b, a), concatRows(a, a), concatRows(b, b)]) {
    // The recipe may refuse a batch that is all padding.
    const stats = await meansOf(2 * count, rows).catch(() => undefined);
    if (stats === undefined) return [];
    all.push(stats);
  }
  return Object.keys(all[0]!.metrics).filter((name) => {
    const totals = all.map(({ metrics, weight = 1, metricDivisors }) =>
      weight === 0 ? 0 : (metricDivisors?.[name]?.count ?? weight) * metrics[name]!,
    );
    const difference = totals[0]! + totals[1]! - totals[2]! - totals[3]!;
    const largest = Math.max(...totals.map(Math.abs));
    return Math.abs(difference) > dependenceTolerance * largest + roundingTolerance;
  });
}

/**
 * Tests whether the recipe counts none of these samples: adding them to others leaves the loss and
 * metrics of the others unchanged. False if the recipe takes no other number of samples.
 */
export async function countNothing(
  recipe: Recipe,
  inputs: readonly string[],
  count: number,
  rows: Rows,
  meansOf: MeansOf,
  { usesTf32 = false }: Pick<Backend, 'usesTf32'>,
): Promise<boolean> {
  const tolerance = usesTf32 ? tf32Tolerance : roundingTolerance;
  const lengths = dataInputsOf(recipe, { inputs }).map(({ spec }) => elementCount(spec.shape));
  const half = Math.ceil(enoughElements / 2 / Math.min(enoughElements, ...lengths));
  const measure = async (samplesOf: typeof fixedSamples) => {
    const rows = fixedRows(unscaled(recipe), inputs, 2 * half, (input) =>
      halfPadded(input, half, false, samplesOf),
    );
    return { others: rows, ...(await meansOf(2 * half, rows)) };
  };
  try {
    // An embedding refuses negative numbers.
    const { others, metrics } = await measure(fixedSamples).catch(() => measure(unitSamples));
    const together = await meansOf(2 * half + count, concatRows(others, rows));
    return Object.entries(metrics).every(
      ([name, value]) => Math.abs(together.metrics[name]! - value) <= tolerance * Math.abs(value),
    );
  } catch {
    return false;
  }
}

/**
 * The recipe without `standardize`: made-up numbers lie around 0 already, and would all become
 * nearly the same.
 */
function unscaled(recipe: Recipe): Recipe {
  const specs = Object.entries(recipe.data ?? {}).map(([name, spec]) => [
    name,
    'dtype' in spec ? { ...spec, standardize: false } : spec,
  ]);
  return { ...recipe, data: Object.fromEntries(specs) as Recipe['data'] & object };
}

/**
 * Makes `count` samples, then as many zeros, as in padding. The first has the last class, or -1
 * where there are no classes.
 */
function halfPadded(
  input: DataInput,
  count: number,
  hasMark = true,
  samplesOf = fixedSamples,
): Uint8Array {
  const samples = samplesOf(input, 2 * count);
  samples.fill(0, samples.length / 2);
  if (input.dtype === 'int32' && hasMark) {
    const classes = 'classes' in input.spec ? input.spec.classes : undefined;
    new Int32Array(samples.buffer, samples.byteOffset, 1)[0] = (classes ?? 0) - 1;
  }
  return samples;
}

function meanOf(parts: readonly Stats[], name: string): number {
  let sum = 0;
  let total = 0;
  for (const { metrics, weight = 1 } of parts) {
    if (weight === 0) continue;
    sum += weight * metrics[name]!;
    total += weight;
  }
  return sum / total;
}
