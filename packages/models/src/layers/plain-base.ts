/**
 * A base outside of training, for programs and pages that have its weights as float32. Workers have
 * their own, for large ones.
 */
import type { Base, BaseWeights, Tensor, Tf } from '@lockstep/shared';

/**
 * Puts the weights of a base on the current backend, until `dispose`.
 *
 * @example
 * const resnet = plainBase(tf, await readBaseWeights('resnet', files, resnetBase()));
 */
export function plainBase(tf: Tf, weights: BaseWeights): Base & { dispose(): void } {
  const entries = Object.entries(weights);
  const tensors = new Map(
    entries.map(([name, { shape, values }]) => [name, tf.keep(tf.tensor(values, [...shape]))]),
  );
  const weight = (name: string): Tensor => {
    if (tensors.has(name)) return tensors.get(name)!;
    throw new Error(`the base model has no weight '${name}'`);
  };
  const product = (x: Tensor, name: string, transposes: boolean): Tensor =>
    tf.reshape(tf.matMul(tf.reshape(x, [-1, x.shape.at(-1)!]), weight(name), false, transposes), [
      ...x.shape.slice(0, -1),
      -1,
    ]);
  return {
    linear: (x, name) => product(x, name, true),
    linearTransposed: (x, name) => product(x, name, false),
    embedding: (ids, name) =>
      tf.reshape(tf.gather(weight(name), tf.reshape(ids, [-1])), [...ids.shape, -1]),
    weight,
    shapes: Object.fromEntries(entries.map(([name, { shape }]) => [name, shape])),
    dispose: () => tf.dispose([...tensors.values()]),
  };
}
