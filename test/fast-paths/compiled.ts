/** Computes a function of tensors on `jit`, compiled and operation by operation. */
import assert from 'node:assert/strict';
import { sequence, type Tensor, type Tf } from '@lockstep/shared';
import { type Backend, useRepairs } from '@lockstep/tensorflow';
import { loadJit } from '../../packages/tensorflow/src/jit/backend.ts';
import { seed } from '../support/seed.ts';

/** The inputs of a case: the same on every machine, and other ones in each run of the long form. */
export function createRandom(index: number) {
  const next = sequence(seed, 0, index, 0);
  const between = (least: number, most: number): number => least + (next() % (most - least + 1));
  return {
    between,
    pick: <T>(list: readonly T[]): T => list[between(0, list.length - 1)]!,
    /** Small whole numbers, whose sums are exact in any order. */
    wholeNumbers: (tf: Tf, shape: readonly number[], least = -3, most = 3): Tensor =>
      tf.rand([...shape], () => between(least, most)),
  };
}
export type Random = ReturnType<typeof createRandom>;

let nests: string[] = [];
let profiled: Promise<Backend> | undefined;

/** `jit`, with its repairs. */
export async function openJit(): Promise<Backend> {
  const backend = await (profiled ??= loadJit(
    undefined,
    ({ summary }) => void nests.push(summary?.name ?? 'wasm'),
  ));
  useRepairs(backend.tf);
  return backend;
}

export type Compute = (...inputs: Tensor[]) => Tensor[];

export interface Outcome {
  readonly values: readonly Float32Array[];
  /** The loop nests that have run. */
  readonly plan: string;
}

const read = (tensors: readonly Tensor[]): Float32Array[] =>
  tensors.map((each) => Float32Array.from(each.dataSync()));

/** Compiles a function, and runs it. */
export function compiled(
  { tf, graphs }: Backend,
  compute: Compute,
  inputs: readonly Tensor[],
): Outcome {
  const { run, close } = graphs!.replay!(({ weights }) => compute(...weights['all']!));
  let values: Float32Array[] = [];
  nests = [];
  try {
    tf.tidy(() => void (values = read(run({ weights: { all: inputs }, inputs: {} }))));
  } finally {
    close();
  }
  return { values, plan: nests.join('\n') };
}

/** Has `wasm` compute a function, operation by operation. */
export function eagerly(
  { tf }: Backend,
  compute: Compute,
  inputs: readonly Tensor[],
): Float32Array[] {
  let values: Float32Array[] = [];
  tf.tidy(() => void (values = read(compute(...inputs))));
  return values;
}

/** `tolerance` is relative to the largest element of each array, or to 1. */
export function assertNear(
  found: readonly Float32Array[],
  wanted: readonly Float32Array[],
  tolerance: number,
  what: string,
): void {
  assert.deepEqual(
    found.map(({ length }) => length),
    wanted.map(({ length }) => length),
    what,
  );
  for (const [index, values] of wanted.entries()) {
    const bound = tolerance * values.reduce((most, each) => Math.max(most, Math.abs(each)), 1);
    const own = found[index]!;
    const at = values.findIndex((each, place) => !(Math.abs(each - own[place]!) <= bound));
    assert.ok(
      at === -1,
      `${what}: element ${at} of result ${index} is ${own[at]}, not ${values[at]}`,
    );
  }
}

/** The result of a function, and its gradients by all inputs for a `dy` without any symmetry. */
export const withGradients =
  (tf: Tf, compute: (...inputs: Tensor[]) => Tensor): Compute =>
  (...inputs) => {
    const y = compute(...inputs);
    const dy = tf.tensor(
      Float32Array.from({ length: y.size }, (_, at) => ((at * at + 3 * at) % 7) - 2),
      y.shape,
    );
    // With a constant `dy`, `wasm` would compute the gradient of a linear function while it is traced.
    return [y, ...tf.grads(compute)(inputs, tf.add(dy, tf.mul(y, 0)))];
  };
