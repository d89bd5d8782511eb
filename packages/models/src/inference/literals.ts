/**
 * Tells the tensors that a call of a recipe's function computes from nothing but numbers in its code, as
 * by `tf.range`. Every call would compute the same, so such a tensor may be cached.
 */
import type { Tensor, Tf } from '@lockstep/shared';

interface Literals {
  readonly made: WeakSet<object>;
  /** Whether the call has read other data, which may have gone into any number since. */
  hasReadOthers: boolean;
}

/** The key is in the global registry, since a worker may have this module in several bundles. */
const key = Symbol.for('lockstep.literals');

const literalsOf = (engine: object): Literals | undefined =>
  Reflect.get(engine, key) as Literals | undefined;

/** Follows what the engine makes from now on, until `end` is called. */
export function followLiterals(tf: Tf): { has(tensor: Tensor): boolean; end(): void } {
  const engine = tf.engine();
  const outer = literalsOf(engine);
  const made = new WeakSet<object>();
  Reflect.set(engine, key, { made, hasReadOthers: false } satisfies Literals);
  return { has: ({ dataId }) => made.has(dataId), end: () => void Reflect.set(engine, key, outer) };
}

/** Marks a tensor that differs from step to step even if it was made of numbers, such as noise. */
export function varying(tf: Tf, tensor: Tensor): Tensor {
  literalsOf(tf.engine())?.made.delete(tensor.dataId);
  return tensor;
}

/** Notes what `makeTensor`, `runKernelFunc`, `read` or `readSync` has returned for its first argument. */
export function noteLiterals(
  engine: object,
  method: string,
  result: unknown,
  given: unknown,
): void {
  const literals = literalsOf(engine);
  if (literals === undefined) return;
  const { made } = literals;
  if (method.startsWith('read')) {
    literals.hasReadOthers ||= !made.has(given as object);
    return;
  }
  const inputs = method === 'makeTensor' ? {} : (given as { inputs: object }).inputs;
  const operands = Object.values(inputs) as (Tensor | null | undefined)[];
  if (!literals.hasReadOthers && operands.every((each) => !each || made.has(each.dataId)))
    for (const { dataId } of [result as Tensor | Tensor[]].flat()) made.add(dataId);
}
