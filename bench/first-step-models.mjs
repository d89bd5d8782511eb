/** The large models of `first-step.ts`, as their users write them. `peers/pytorch_first_step.py` has the same. */

/** For each model: its batch, the shapes of a sample and its target, and the number of classes, if any. */
export const tasks = {
  mobilenet: { batchSize: 8, x: [224, 224, 3], y: [1], classes: 1000 },
  'resnet-50': { batchSize: 4, x: [224, 224, 3], y: [1], classes: 1000 },
  lstm: { batchSize: 32, x: [1000, 8], y: [1] },
  transformer: { batchSize: 4, x: [128], y: [128, 1], classes: 8000, hasTokens: true },
};

/** Random inputs and targets, as flat arrays. */
export function drawSamples({ x, y, classes, hasTokens }, count) {
  let state = 1;
  const draw = (shape, below) =>
    Float32Array.from({ length: shape.reduce((size, side) => size * side, count) }, () => {
      state = (state * 48_271) % 2_147_483_647;
      return below === undefined ? state / 2 ** 31 : state % below;
    });
  return { x: draw(x, hasTokens ? classes : undefined), y: draw(y, classes) };
}

const chain = (x, ...layers) => layers.flat().reduce((y, layer) => layer.apply(y), x);

const normalized = ({ layers }, kind, options) => [
  layers[kind]({ padding: 'same', useBias: false, ...options }),
  layers.batchNormalization(),
];
const conv = (tf, filters, kernelSize, strides = 1) =>
  normalized(tf, 'conv2d', { filters, kernelSize, strides });
const classifier = ({ layers }) => [
  layers.globalAveragePooling2d({}),
  layers.dense({ units: 1000, activation: 'softmax' }),
];

function mobileNet(tf, x) {
  const relu6 = () => tf.layers.reLU({ maxValue: 6 });
  const widths = [64, 128, 128, 256, 256, 512, 512, 512, 512, 512, 512, 1024, 1024];
  const blocks = widths.flatMap((filters, index) => {
    const strides = index > 0 && filters > widths[index - 1] ? 2 : 1;
    const depthwise = normalized(tf, 'depthwiseConv2d', { kernelSize: 3, strides });
    return [...depthwise, relu6(), ...conv(tf, filters, 1), relu6()];
  });
  return chain(x, conv(tf, 32, 3, 2), relu6(), blocks, classifier(tf));
}

function resNet50(tf, x) {
  const { add, maxPooling2d, reLU } = tf.layers;
  const pool = maxPooling2d({ poolSize: 3, strides: 2, padding: 'same' });
  let y = chain(x, conv(tf, 64, 7, 2), reLU(), pool);
  for (const [stage, blocks] of [3, 4, 6, 3].entries())
    for (let block = 0; block < blocks; block += 1) {
      const [width, strides] = [64 << stage, stage > 0 && block === 0 ? 2 : 1];
      const skip = block === 0 ? chain(y, conv(tf, 4 * width, 1, strides)) : y;
      const narrow = chain(y, conv(tf, width, 1), reLU(), conv(tf, width, 3, strides), reLU());
      y = chain([skip, chain(narrow, conv(tf, 4 * width, 1))], add(), reLU());
    }
  return chain(y, classifier(tf));
}

/** Causal attention with heads of 64, and GELU: layers that TensorFlow.js lacks. */
function defineLayers(tf) {
  class Attention extends tf.layers.Layer {
    static className = 'Attention';
    computeOutputShape([batch, length, width]) {
      return [batch, length, width / 3];
    }
    call(inputs) {
      const [joined] = [inputs].flat();
      const [batch, length, width] = joined.shape;
      const swap = (each) => tf.transpose(each, [0, 2, 1, 3]);
      const [q, k, v] = tf
        .split(joined, 3, 2)
        .map((each) => swap(tf.reshape(each, [batch, length, -1, 64])));
      const mask = tf.mul(tf.sub(1, tf.linalg.bandPart(tf.ones([length, length]), -1, 0)), -1e9);
      const weights = tf.softmax(tf.add(tf.div(tf.matMul(q, k, false, true), 8), mask));
      return tf.reshape(swap(tf.matMul(weights, v)), [batch, length, width / 3]);
    }
  }
  class Gelu extends tf.layers.Layer {
    static className = 'Gelu';
    call(inputs) {
      const [x] = [inputs].flat();
      const inner = tf.mul(0.797_884_56, tf.add(x, tf.mul(0.044_715, tf.pow(x, 3))));
      return tf.mul(tf.mul(x, 0.5), tf.add(1, tf.tanh(inner)));
    }
  }
  for (const each of [Attention, Gelu]) tf.serialization.registerClass(each);
  return { Attention, Gelu };
}

function transformer(tf, x) {
  const { add, dense, embedding, layerNormalization } = tf.layers;
  const { Attention, Gelu } = defineLayers(tf);
  const residual = (y, units, layer) =>
    add().apply([
      y,
      chain(y, layerNormalization(), dense({ units }), layer, dense({ units: 256 })),
    ]);
  let y = chain(x, embedding({ inputDim: 8000, outputDim: 256 }));
  for (let block = 0; block < 12; block += 1)
    y = residual(residual(y, 768, new Attention({})), 1024, new Gelu({}));
  return chain(y, layerNormalization(), dense({ units: 8000, activation: 'softmax' }));
}

const lstm = ({ layers }, x) => chain(x, layers.lstm({ units: 64 }), layers.dense({ units: 1 }));

export function buildModel(tf, name) {
  const build = { mobilenet: mobileNet, 'resnet-50': resNet50, lstm, transformer }[name];
  const inputs = tf.input({ shape: tasks[name].x });
  return tf.model({ inputs, outputs: build(tf, inputs) });
}
