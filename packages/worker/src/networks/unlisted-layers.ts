/** Finds the layers that no field holds, such as a dropout that a user's layer makes in each call. */
import type { Layer } from '@lockstep/models/core';
import type { Tf } from '@lockstep/shared';

type Apply = (this: Layer, ...parameters: unknown[]) => unknown;

/** Returns a function that runs code, and has `prepare` see each layer before its first use there. */
export function preparingUnlisted(
  tf: Tf,
  listed: readonly Layer[],
  prepare: (layer: Layer) => void,
) {
  const prototype = tf.layers.Layer.prototype as unknown as { apply: Apply };
  const known = new WeakSet(listed);
  return <Result>(run: () => Result): Result => {
    const { apply } = prototype;
    prototype.apply = function (...parameters) {
      if (!known.has(this)) prepare(this);
      known.add(this);
      return apply.apply(this, parameters);
    };
    try {
      return run();
    } finally {
      prototype.apply = apply;
    }
  };
}
