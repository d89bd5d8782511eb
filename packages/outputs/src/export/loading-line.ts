/** The line of JavaScript that loads an exported network in plain TensorFlow.js. */
import type { Tf } from '@lockstep/shared';

/** The module of an export that builds networks from the recipe. */
export const networksModule = 'networks.js';

/** The activations that TensorFlow.js reads back from a model.json. */
const activations =
  /^(elu|gelu|hard_?sigmoid|linear|log_?softmax|mish|relu6?|selu|sigmoid|soft(max|plus|sign)|swish|tanh)$/i;

/**
 * Whether a topology has only TensorFlow.js's own classes. Those have a factory of their name. The
 * registry of classes would not tell, since this process may have added to it.
 */
export function hasStockLayers(tf: Tf, topology: unknown): boolean {
  const factories = [tf.layers, tf.initializers, tf.constraints, tf.regularizers];
  const known = new Set(
    ['model', 'functional', 'sequential', ...factories.flatMap(Object.keys)].map((name) =>
      name.toLowerCase(),
    ),
  );
  const isStock = (value: unknown): boolean =>
    typeof value !== 'object' ||
    Object.entries(value ?? {}).every(([key, each]) => {
      if (typeof each !== 'string') return isStock(each);
      if (key === 'class_name') return known.has(each.toLowerCase());
      return !key.endsWith('activation') || activations.test(each);
    });
  return isStock(topology);
}

export const loadingLine = (name: string, path: string, isStock: boolean): string =>
  isStock
    ? `await tf.loadLayersModel('${path}')`
    : `await (await import('./${networksModule}')).loadNetwork(tf, '${name}')`;
