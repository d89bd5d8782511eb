/**
 * Rows of numbers instead of pictures: learns how the points of points.npy are distributed, by flow matching (Lipman et al. 2023). A network says
 * in which direction a point moves on its way from noise to the data; `generate` follows it.
 *
 *     coordinator --recipe examples/points.mjs --data examples/points.npy --workers 2 --spawn
 *
 * For a table of your own, save it with numpy.save as points.npy, and put the number of its columns here. Bring them to about the same scale.
 *
 * @type {import('lockstep').Recipe}
 */
const columns = 2;
const steps = 20;

export default {
  name: 'points',
  batchSize: 256,
  epochs: 300,
  // The first field of float32 is what `generate` draws.
  data: { points: { shape: [columns], dtype: 'float32' } },
  inputs: {
    noise: { shape: [columns], distribution: 'normal' },
    time: { shape: [1], distribution: 'uniform' },
  },

  networks: {
    velocity: (tf) =>
      tf.sequential({
        layers: [
          // Where a point is, and the time: 0 is noise, 1 is data.
          tf.layers.dense({ name: 'hidden1', inputShape: [columns + 1], units: 64, activation: 'relu' }),
          tf.layers.dense({ name: 'hidden2', units: 64, activation: 'relu' }),
          tf.layers.dense({ name: 'hidden3', units: 64, activation: 'relu' }),
          tf.layers.dense({ name: 'output', units: columns }),
        ],
      }),
  },

  phases: [
    {
      name: 'follow',
      updates: 'velocity',
      inputs: ['points', 'noise', 'time'],
      loss({ tf, networks, points, noise, time }) {
        const way = tf.sub(points, noise);
        const between = tf.add(noise, tf.mul(way, time));
        return { loss: tf.mean(tf.square(tf.sub(networks.velocity(tf.concat([between, time], 1)), way))) };
      },
    },
  ],

  optimizers: {
    // 2,048 points are 8 batches, and 300 epochs of them 2,400 steps.
    velocity: { kind: 'adam', learningRate: 3e-3, schedule: { kind: 'cosine', steps: 2400 }, average: { decay: 0.99 } },
  },

  generate({ tf, networks, noise }) {
    const whole = tf.onesLike(tf.slice(noise, [0, 0], [-1, 1]));
    let points = noise;
    for (let step = 0; step < steps; step += 1) {
      const [start, middle] = [tf.mul(whole, step / steps), tf.mul(whole, (step + 0.5) / steps)];
      // The direction in the middle of the step, which a first half of it finds.
      const halfway = tf.add(points, tf.mul(networks.velocity(tf.concat([points, start], 1)), 0.5 / steps));
      points = tf.add(points, tf.div(networks.velocity(tf.concat([halfway, middle], 1)), steps));
    }
    return points;
  },
  gridRows: 64,
};
