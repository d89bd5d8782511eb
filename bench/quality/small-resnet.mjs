/** A ResNet of two blocks, whose convolutions are wide enough for Winograd's algorithm (docs/benchmarks/cpu.md). */
import { defineRecipe } from 'lockstep';

function build(tf, { image, label }) {
  const { layers } = tf;
  const relu = (x) => layers.reLU().apply(x);
  const convolve = (x, filters, strides = 1) =>
    layers
      .batchNormalization({ momentum: 0.9 })
      .apply(layers.conv2d({ filters, strides, kernelSize: 3, padding: 'same' }).apply(x));
  const inputs = tf.input({ shape: [...image.shape] });
  let x = inputs;
  for (const filters of [32, 64]) {
    x = relu(convolve(x, filters, 2));
    x = relu(layers.add().apply([x, convolve(relu(convolve(x, filters)), filters)]));
  }
  const pooled = layers.globalAveragePooling2d({}).apply(x);
  return tf.model({ inputs, outputs: layers.dense({ units: label.classes }).apply(pooled) });
}

export default defineRecipe(({ data }) => {
  const loss = ({ tf, networks, image, label }) =>
    tf.losses.softmaxCrossEntropy(tf.oneHot(label, data.label.classes), networks.resnet(image));
  const metrics = ({ networks, image, label }) => ({
    accuracy: networks.resnet(image).argMax(1).equal(label),
  });
  return {
    batchSize: 128,
    epochs: 1,
    data: { image: data.image, label: data.label },
    networks: { resnet: (tf) => build(tf, data) },
    phases: [{ loss }],
    evaluations: [{ metrics }],
    optimizers: { resnet: { kind: 'adam', learningRate: 1e-3, schedule: { kind: 'cosine' } } },
  };
});
