/**
 * A classifier of images for training with differential privacy (`--epsilon`). Noise is added to
 * every parameter, so it has few: 22,000 for MNIST. Its activations are tanh, which keeps gradients
 * short (Papernot et al. 2021, arXiv:2007.14191), and its batches are large.
 */
import { defineRecipe, type LayersModel, type Tf } from '@lockstep/shared';
import { classScores, heldOutClassScores } from '../../layers/class-scores.ts';

export const smallClassifier = defineRecipe(
  ({ data: { image, label }, samples }) =>
    defineRecipe({
      name: 'small-classifier',
      batchSize: Math.min(1024, Math.ceil(samples / 8)),
      epochs: 30,
      data: { image: { ...image, range: [-0.4, 2.8] }, label },
      inputs: {},
      networks: { classifier: (tf) => network(tf, image.shape, label.classes) },
      phases: [
        {
          name: 'classify',
          updates: 'classifier',
          inputs: ['image', 'label'],
          loss({ tf, networks, image, label }) {
            const { loss, accuracy } = classScores(tf, networks.classifier(image), label);
            return { loss, metrics: { accuracy } };
          },
        },
      ],
      evaluations: [
        {
          name: 'test',
          inputs: ['image', 'label'],
          metrics: ({ tf, networks, image, label }) =>
            heldOutClassScores(tf, networks.classifier(image), label),
        },
      ],
      predict: {
        target: 'label',
        inputs: ['image'],
        output: ({ networks, image }) => networks.classifier(image),
      },
      optimizers: {
        classifier: {
          kind: 'sgd',
          learningRate: 0.2,
          momentum: 0.9,
          schedule: { kind: 'linear', to: 0.1 },
          average: { decay: 0.98 },
        },
      },
    }),
  {},
  { classes: true },
);

function network(tf: Tf, shape: readonly number[], classes: number): LayersModel {
  const { layers } = tf;
  return tf.sequential({
    name: 'classifier',
    layers: [
      layers.conv2d({
        name: 'strokes',
        inputShape: [...shape],
        filters: 16,
        kernelSize: 6,
        strides: 2,
      }),
      layers.maxPooling2d({ name: 'pool', poolSize: 2 }),
      layers.activation({ name: 'tanh', activation: 'tanh' }),
      layers.conv2d({ name: 'shapes', filters: 32, kernelSize: 3, activation: 'tanh' }),
      layers.flatten({ name: 'flat' }),
      layers.dense({ name: 'features', units: 32, activation: 'tanh' }),
      layers.dense({ name: 'logits', units: classes }),
    ],
  });
}
