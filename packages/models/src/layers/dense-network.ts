import type { LayersModel, Tf } from '@lockstep/shared';

interface DenseSettings {
  readonly kernelInitializer?: 'glorotNormal' | 'heNormal' | 'heUniform';
  /** Slope of the hidden units below 0: 0 is ReLU, above 0 leaky ReLU (Maas et al. 2013). */
  readonly slope?: number;
  readonly output?: Partial<Parameters<Tf['layers']['dense']>[0]>;
}

/**
 * Creates a network of dense layers. `sizes`: length of its input, numbers of units in its hidden
 * layers, and length of its output.
 */
export function denseNetwork(
  tf: Tf,
  name: string,
  sizes: readonly number[],
  settings: DenseSettings = {},
): LayersModel {
  const { kernelInitializer = 'glorotNormal', slope = 0, output } = settings;
  const { layers } = tf;
  return tf.sequential({
    name,
    layers: [
      layers.inputLayer({ inputShape: [sizes[0]!] }),
      ...sizes.slice(1, -1).flatMap((units, index) => {
        const hidden = { name: `hidden${index + 1}`, units, kernelInitializer };
        if (slope === 0) return layers.dense({ ...hidden, activation: 'relu' });
        return [
          layers.dense(hidden),
          layers.leakyReLU({ name: `${hidden.name}-leaky`, alpha: slope }),
        ];
      }),
      layers.dense({ name: 'output', units: sizes.at(-1)!, ...output }),
    ],
  });
}
