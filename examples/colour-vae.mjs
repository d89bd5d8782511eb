/**
 * A convolutional variational autoencoder of small colour pictures (Kingma & Welling 2013; its loss is explained in the built-in `vae`). Give it
 * shapes-data.mjs as --data, which draws such pictures, or a folder of your own with --picture-size 16x16.
 *
 * @type {import('lockstep').Recipe}
 */
const codeLength = 12;

export default {
  name: 'colour-vae',
  batchSize: 64,
  epochs: 12,
  data: { image: { shape: [16, 16, 3], range: [0, 1] } },
  inputs: { noise: { shape: [codeLength], distribution: 'normal' } },

  networks: {
    encoder(tf) {
      const image = tf.input({ shape: [16, 16, 3] });
      const [edges, shapes] = [16, 32].map((filters, index) =>
        tf.layers.conv2d({ name: ['edges', 'shapes'][index], filters, kernelSize: 3, strides: 2, padding: 'same', activation: 'relu' }),
      );
      const features = tf.layers.flatten().apply(shapes.apply(edges.apply(image)));
      const outputs = ['mean', 'log-variance'].map((name) => tf.layers.dense({ name, units: codeLength }).apply(features));
      return tf.model({ inputs: image, outputs });
    },
    decoder: (tf) =>
      tf.sequential({
        layers: [
          tf.layers.dense({ name: 'features', inputShape: [codeLength], units: 4 * 4 * 32, activation: 'relu' }),
          tf.layers.reshape({ targetShape: [4, 4, 32] }),
          tf.layers.conv2dTranspose({ name: 'shapes', filters: 16, kernelSize: 4, strides: 2, padding: 'same', activation: 'relu' }),
          tf.layers.conv2dTranspose({ name: 'logits', filters: 3, kernelSize: 4, strides: 2, padding: 'same' }),
        ],
      }),
  },

  phases: [
    {
      name: 'autoencoder',
      updates: ['encoder', 'decoder'],
      inputs: ['image', 'noise'],
      loss({ tf, networks, image, noise }) {
        const [mean, logVariance] = networks.encoder(image);
        const code = tf.add(mean, tf.mul(tf.exp(tf.mul(logVariance, 0.5)), noise));
        const logits = networks.decoder(code);
        // Each of the 16 x 16 x 3 values counts as the probability of a 1.
        const perValue = tf.sub(tf.softplus(logits), tf.mul(image, logits));
        const reconstruction = tf.mean(tf.sum(perValue, [1, 2, 3]));
        const terms = tf.sub(tf.sub(tf.add(tf.square(mean), tf.exp(logVariance)), logVariance), 1);
        const divergence = tf.mean(tf.sum(tf.mul(terms, 0.5), 1));
        const error = tf.mean(tf.square(tf.sub(tf.sigmoid(logits), image)));
        return { loss: tf.add(reconstruction, divergence), metrics: { divergence, error } };
      },
    },
  ],

  optimizers: { encoder: { kind: 'adam', learningRate: 4e-3 }, decoder: { kind: 'adam', learningRate: 4e-3 } },
  generate: ({ tf, networks, noise }) => tf.sigmoid(networks.decoder(noise)),
};
