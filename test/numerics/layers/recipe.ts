import type { Recipe } from '@lockstep/shared';
import type { LayerCase, Symbolic } from './cases.ts';

/** A recipe whose network `net` has the layer of a case between two dense layers. */
export function recipeOf({ shape, integersBelow, isFirst, apply }: LayerCase): Recipe {
  return {
    name: 'one',
    batchSize: 4,
    epochs: 1,
    real: { shape: [2], range: [0, 1] },
    inputs: { x: { shape, distribution: integersBelow === undefined ? 'normal' : 'uniform' } },
    networks: {
      net(tf) {
        const input = tf.input({ name: 'x', shape: [...shape] });
        // A layer with weights on both sides, so that gradients pass through.
        const units = shape.at(-1)!;
        const before =
          integersBelow === undefined && !isFirst
            ? (tf.layers.dense({ name: 'before', units }).apply(input) as Symbolic)
            : input;
        const output = apply(tf, before);
        const made =
          output.rank === 2
            ? output
            : (tf.layers.flatten({ name: 'flat' }).apply(output) as Symbolic);
        return tf.model({
          inputs: input,
          outputs: tf.layers.dense({ name: 'last', units: 2 }).apply(made) as Symbolic,
        });
      },
    },
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['x'],
        loss({ tf, networks, x }) {
          const input = integersBelow === undefined ? x! : tf.floor(tf.mul(x!, integersBelow));
          return { loss: tf.mean(tf.square(networks['net']!(input))) };
        },
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 1 } },
    generate: ({ networks, x }) => networks['net']!(x!),
  };
}
