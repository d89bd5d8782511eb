/**
 * Draws more rows of numbers like those of the data: points, measurements, short series. It is
 * trained by flow matching (Lipman et al. 2023, arXiv:2210.02747): a network predicts the velocity
 * of a row on the straight line from noise to data.
 */
import {
  type DataSpec,
  defineRecipe,
  elementCount,
  iterate,
  type NumberSpec,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { denseNetwork } from '../../layers/dense-network.ts';

const batchSize = 256;
const trainingSteps = 3000;
/** Number of steps from noise to a row of numbers. Each calls the network twice. */
const drawingSteps = 20;

export const points = defineRecipe(({ data, samples }) => {
  // The first field of floating-point numbers, or else the pixels of images.
  const isFloat = ([, spec]: [string, DataSpec]): boolean =>
    'dtype' in spec && spec.dtype === 'float32';
  const [name, spec] = Object.entries<DataSpec>(data).find(isFloat) ?? ['image', data.image];
  const { mean, deviation } = 'dtype' in spec ? spec : {};
  const length = elementCount(spec.shape);
  const constant = (tf: Tf, values: NumberSpec['mean'], fallback: number): Tensor =>
    values === undefined ? tf.scalar(fallback) : tf.tensor(values as number[]).flatten();
  const standardized = (tf: Tf, rows: Tensor): Tensor =>
    tf.div(
      tf.sub(tf.reshape(rows, [-1, length]), constant(tf, mean, 0)),
      constant(tf, deviation, 1),
    );
  return {
    name: 'points',
    batchSize,
    epochs: Math.max(1, (trainingSteps * batchSize) / samples),
    data: { [name]: 'dtype' in spec ? { shape: spec.shape, dtype: 'float32' } : spec },
    /**
     * `time`: position on the line from noise (0) to data (1) at which the network predicts the
     * velocity.
     */
    inputs: {
      noise: { shape: [length], distribution: 'normal' },
      time: { shape: [1], distribution: 'uniform' },
    },
    networks: {
      velocity: (tf) =>
        denseNetwork(tf, 'velocity', [length + 1, 128, 128, 128, length], {
          output: { name: 'velocity' },
        }),
    },
    phases: [
      {
        name: 'matching',
        updates: 'velocity',
        inputs: [name, 'noise', 'time'],
        loss({ tf, networks, ...inputs }) {
          const noise = inputs['noise']!;
          const time = inputs['time']!;
          const velocity = tf.sub(standardized(tf, inputs[name]!), noise);
          const row = tf.add(noise, tf.mul(velocity, time));
          return {
            loss: tf.mean(
              tf.square(tf.sub(networks['velocity']!(tf.concat([row, time], 1)), velocity)),
            ),
          };
        },
      },
    ],
    optimizers: {
      velocity: {
        kind: 'adam',
        learningRate: 2e-3,
        schedule: { kind: 'cosine', to: 0.01 },
        average: { decay: 0.99 },
      },
    },
    generate({ tf, networks, noise }) {
      const ones = tf.ones([noise!.shape[0], 1]);
      const velocity = (row: Tensor, time: number): Tensor =>
        networks['velocity']!(tf.concat([row, tf.mul(ones, time)], 1));
      // The midpoint method: each step has the velocity of its middle.
      const last = iterate(tf, drawingSteps, noise!, (row, step) => {
        const middle = tf.add(row, tf.mul(velocity(row, step / drawingSteps), 0.5 / drawingSteps));
        return tf.add(row, tf.div(velocity(middle, (step + 0.5) / drawingSteps), drawingSteps));
      });
      return tf.reshape(tf.add(tf.mul(last, constant(tf, deviation, 1)), constant(tf, mean, 0)), [
        -1,
        ...spec.shape,
      ]);
    },
    gridRows: 64,
  };
});
