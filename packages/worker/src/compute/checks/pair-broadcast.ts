/** Finds a broadcast of [n, 1] against [n], which pairs every sample with every other. */
import type { Recipe, Tf } from '@lockstep/shared';
import { fixedRows, unitSamples } from '../inputs/fixed-rows.ts';
import { type KernelCall, watchKernels } from '../privacy/watch-kernels.ts';
import type { MeansOf } from '../recipe/shard-means.ts';

/** Two numbers of samples, since a layer may have as many features as one of them. */
const sampleCounts = [5, 7];

function isPairing({ inputs: { a, b }, outputs }: KernelCall, count: number): boolean {
  const shapes = new Set([a, b].map((operand) => operand?.shape.join()));
  return shapes.has(`${count},1`) && shapes.has(`${count}`) && outputs[0]!.size === count ** 2;
}

/** Has a function add to `found` each operation that seems to do so, for the samples that it gets. */
export function notingPairs(tf: Tf, meansOf: MeansOf, found: string[]): MeansOf {
  return (count, rows) => {
    const ran = (call: KernelCall): void => {
      if (count > 1 && isPairing(call, count)) found.push(call.name);
    };
    // The recipe's code runs before the first await.
    return watchKernels(tf, { ran }, () => meansOf(count, rows));
  };
}

/** Names the operation of a loss or an evaluation that does so, if it has one. */
export async function findPairBroadcast(
  tf: Tf,
  recipe: Recipe,
  inputs: readonly string[],
  meansOf: MeansOf,
): Promise<string | undefined> {
  let operation: string | undefined;
  for (const count of sampleCounts) {
    const found: string[] = [];
    const rows = fixedRows(recipe, inputs, count, unitSamples);
    // The function may take no other number of samples than the run's.
    await notingPairs(tf, meansOf, found)(count, rows).catch(() => undefined);
    operation = found[0];
    if (operation === undefined) return undefined;
  }
  return operation;
}
