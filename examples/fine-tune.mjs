/**
 * The built-in classifier's network with a new last layer: what it has learned about strokes and shapes is kept, and only the new layer is
 * trained. docs/guides/pretrained-models.md shows how it is used, and what each part of the command does.
 *
 * @type {import('lockstep').Recipe}
 */
const classes = 5;

export default {
  name: 'fine-tune',
  batchSize: 64,
  epochs: 1,
  data: {
    image: { shape: [28, 28, 1], range: [0, 1] },
    label: { shape: [], dtype: 'int32', classes },
  },
  inputs: {},

  networks: {
    // Network and layers are called as in packages/models/src/families/classifier/classifier.ts: --init-from goes by their names.
    classifier: (tf) => {
      const frozen = { trainable: false };
      return tf.sequential({
        layers: [
          tf.layers.conv2d({ name: 'strokes', inputShape: [28, 28, 1], filters: 32, kernelSize: 3, activation: 'relu', ...frozen }),
          tf.layers.maxPooling2d({ name: 'pool1', poolSize: 2 }),
          tf.layers.conv2d({ name: 'shapes', filters: 64, kernelSize: 3, activation: 'relu', ...frozen }),
          tf.layers.maxPooling2d({ name: 'pool2', poolSize: 2 }),
          tf.layers.flatten({ name: 'flat' }),
          tf.layers.dense({ name: 'features', units: 128, activation: 'relu', ...frozen }),
          // Another name than 'logits', so that it starts anew.
          tf.layers.dense({ name: 'digits', units: classes }),
        ],
      });
    },
  },

  phases: [
    {
      name: 'classify',
      updates: 'classifier',
      inputs: ['image', 'label'],
      loss({ tf, networks, image, label }) {
        const logits = networks.classifier(image);
        return {
          loss: tf.losses.softmaxCrossEntropy(tf.oneHot(label, classes), logits),
          metrics: { accuracy: tf.mean(tf.cast(tf.equal(tf.argMax(logits, 1), label), 'float32')) },
        };
      },
    },
  ],

  optimizers: { classifier: { kind: 'adam', learningRate: 1e-2 } },
};
