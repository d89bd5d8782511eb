// The classifier whose hidden layers give the features of the evaluation `quality` for grey images
// of 28 x 28 pixels. `write.mjs` says how it is trained. Its layers are those of
// packages/outputs/src/image/quality-features.ts.
import { defineRecipe } from 'lockstep';

const hidden = { activation: 'relu', kernelInitializer: 'heNormal' };
const strided = { ...hidden, strides: 2, padding: 'same' };

export default defineRecipe({
  name: 'digit-features',
  batchSize: 128,
  epochs: 4,
  data: {
    image: { shape: [28, 28, 1], range: [0, 1] },
    label: { shape: [], dtype: 'int32', classes: 10 },
  },
  inputs: {},
  networks: {
    classifier: (tf) =>
      tf.sequential({
        layers: [
          tf.layers.conv2d({
            name: 'conv1',
            filters: 16,
            kernelSize: 5,
            inputShape: [28, 28, 1],
            ...strided,
          }),
          tf.layers.conv2d({ name: 'conv2', filters: 32, kernelSize: 3, ...strided }),
          tf.layers.conv2d({ name: 'conv3', filters: 32, kernelSize: 3, ...strided }),
          tf.layers.flatten({ name: 'flat' }),
          tf.layers.dense({ name: 'features', units: 64, ...hidden }),
          tf.layers.dropout({ name: 'drop', rate: 0.3 }),
          tf.layers.dense({ name: 'logits', units: 10 }),
        ],
      }),
  },
  phases: [
    {
      name: 'classify',
      updates: 'classifier',
      inputs: ['image', 'label'],
      loss: ({ tf, networks, image, label }) => ({
        loss: tf.losses.softmaxCrossEntropy(tf.oneHot(label, 10), networks.classifier(image)),
      }),
    },
  ],
  evaluations: [
    {
      name: 'test',
      inputs: ['image', 'label'],
      metrics: ({ tf, networks, image, label }) => ({
        accuracy: tf.mean(
          tf.cast(tf.equal(tf.argMax(networks.classifier(image), 1), label), 'float32'),
        ),
      }),
    },
  ],
  optimizers: {
    classifier: { kind: 'adam', learningRate: 3e-3, schedule: { kind: 'cosine', to: 0.01 } },
  },
});
