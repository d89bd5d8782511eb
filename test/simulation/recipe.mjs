/**
 * What simulated worlds train: two tiny networks on images of four pixels. They fill several slices
 * of a mesh, and no whole number of the kernels' lanes. With `lazy`, the first step begins with the
 * second phase, and a third phase reads the batch of the first in some steps, and a new one in others.
 */
const dense = (tf, name, inputs, units) =>
  tf.sequential({ layers: [tf.layers.dense({ name, inputShape: [inputs], units })] });

function judge({ tf, networks }, images) {
  const scores = networks.discriminator(images);
  return { loss: tf.mean(tf.square(scores)), metrics: { score: tf.mean(scores) } };
}

const onReal = (given) => judge(given, given.real);
const discriminate = {
  name: 'discriminate',
  updates: 'discriminator',
  repeat: 2,
  inputs: ['real'],
  loss: onReal,
};
const generate = {
  name: 'generate',
  updates: ['generator', 'discriminator'],
  inputs: ['z'],
  loss: (given) => judge(given, given.networks.generator(given.z)),
};
const penalize = { name: 'penalize', updates: 'discriminator', inputs: ['real'], loss: onReal };
const metrics = (given) => onReal(given).metrics;

/** @type {import('lockstep').RecipeFunction<{ lazy: boolean }>} */
const simulated = ({ settings: { lazy } }) => ({
  name: 'simulated',
  batchSize: 8,
  epochs: 1,
  real: { shape: [4], range: [0, 1] },
  inputs: { z: { shape: [16], distribution: 'uniform' } },
  networks: {
    generator: (tf) => dense(tf, 'pixels', 16, 4),
    discriminator: (tf) => dense(tf, 'scores', 4, 21),
  },
  phases: lazy
    ? [{ ...discriminate, every: 2, from: 1 }, generate, { ...penalize, from: 1, sameBatch: true }]
    : [discriminate, generate],
  // Both kinds of state: slots alone, and slots with scalars; and a rate that changes from step to
  // step.
  optimizers: {
    generator: {
      kind: 'sgd',
      learningRate: 0.05,
      momentum: 0.9,
      schedule: { kind: 'cosine', warmupSteps: 1, steps: 6, to: 0.1 },
    },
    discriminator: { kind: 'adam', learningRate: 0.02, clipNorm: 0.2 },
  },
  evaluations: [
    { name: 'held', inputs: ['real'], metrics },
    { name: 'seen', split: 'train', inputs: ['real'], metrics },
  ],
  generate: ({ tf, networks, z }) => tf.sigmoid(networks.generator(z)),
});

export default Object.assign(simulated, { settings: { lazy: false } });
