/**
 * Random convolutional models. A rewrite of the graph may be right for each layer alone, and wrong
 * where a result has two readers, a layer is used twice, or a sum only looks like a bias.
 */
import { lambdaLayer } from '@lockstep/models';
import {
  defineRecipe,
  type LayersModel,
  type Recipe,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import fc from 'fast-check';

type Value = ReturnType<Tf['input']>;
type Drawn<Of> = Of extends fc.Arbitrary<infer Each> ? Each : never;

const pairOf = (...values: number[]) =>
  fc.tuple(fc.constantFrom(...values), fc.constantFrom(...values));

const blocks = fc.record({
  wiring: fc.constantFrom(
    'plain',
    'transposed',
    'padded',
    'dilated',
    'separable',
    'dense',
    'residual',
    'shortcut',
    'shared',
    'skip',
    'offset',
    'gate',
  ),
  filters: fc.constantFrom(1, 2, 3, 8, 16, 17),
  kernelSize: pairOf(1, 2, 3, 4, 5),
  strides: pairOf(1, 2, 2, 3),
  padding: fc.constantFrom('same', 'valid'),
  useBias: fc.constantFrom(true, true, true, false),
  normalization: fc.constantFrom<'none' | 'batch' | number[]>(
    'none',
    'none',
    'none',
    'batch',
    [3],
    [1, 2],
    [1, 2, 3],
    [1, 3],
  ),
  activation: fc.constantFrom('linear', 'relu', 'leaky', 'leaky', 'swish', 'swish', 'tanh', 'elu'),
});
type Block = Drawn<typeof blocks>;

export const randomModels = fc.noBias(
  fc.record({
    sides: pairOf(3, 4, 7, 8, 11),
    channels: fc.constantFrom(1, 2, 3, 8),
    batchSize: fc.integer({ min: 1, max: 3 }),
    hasPenalty: fc.boolean(),
    blocks: fc.array(blocks, { minLength: 2, maxLength: 4 }),
  }),
);
export type RandomModel = Drawn<typeof randomModels>;

/** Applies layers one after the other. */
function through(
  input: Value | Value[],
  ...layers: { apply(x: Value | Value[]): unknown }[]
): Value {
  return layers.reduce((x, layer) => layer.apply(x) as Value, input) as Value;
}

const activationOf = ({ layers }: Tf, { activation }: Block) =>
  activation === 'leaky' ? layers.leakyReLU({ alpha: 0.2 }) : layers.activation({ activation });

function connect(tf: Tf, block: Block, name: string, x: Value): Value {
  const { layers } = tf;
  const [, height, width, channels] = x.shape as [null, number, number, number];
  const { filters, kernelSize, strides, useBias } = block;
  const fits = kernelSize[0] <= height && kernelSize[1] <= width;
  const settings = {
    name,
    filters,
    kernelSize,
    strides,
    useBias,
    padding: fits ? block.padding : 'same',
  };
  const sameShape = { ...settings, filters: channels, strides: 1, padding: 'same' } as const;
  const convolved = (): Value => through(x, layers.conv2d(settings));
  const withMeans = (join: (image: Tensor, means: Tensor) => Tensor): Value =>
    through(
      x,
      layers.conv2d(sameShape),
      lambdaLayer(tf, (y: Tensor) => join(y, tf.mean(y, [1, 2], true))),
    );
  const wirings: Record<Block['wiring'], () => Value> = {
    plain: convolved,
    transposed: () =>
      height * width > 200 ? convolved() : through(x, layers.conv2dTranspose(settings)),
    padded: () => through(x, layers.zeroPadding2d({ padding: [1, 2] }), layers.conv2d(settings)),
    dilated: () => through(x, layers.conv2d({ ...sameShape, dilationRate: 2 })),
    separable: () => through(x, layers.separableConv2d({ ...settings, strides: strides[0] })),
    dense: () => through(x, layers.dense({ name, units: filters, useBias })),
    residual: () => through([through(x, layers.conv2d(sameShape)), x], layers.add()),
    shortcut: () =>
      through(
        [convolved(), through(x, layers.conv2d({ ...settings, name: `${name}b` }))],
        layers.add(),
      ),
    shared() {
      const layer = layers.conv2d(sameShape);
      return through(x, layer, activationOf(tf, block), layer);
    },
    skip() {
      const y = convolved();
      return through([through(y, activationOf(tf, block)), y], layers.concatenate());
    },
    offset: () => withMeans((y, means) => tf.add(y, means)),
    gate: () => withMeans((y, means) => tf.mul(y, tf.sigmoid(means))),
  };
  return wirings[block.wiring]();
}

function normalize({ layers }: Tf, { normalization }: Block, name: string, x: Value): Value {
  if (normalization === 'none') return x;
  const axis = normalization === 'batch' ? [1, 2] : normalization;
  // The statistics of very few numbers magnify rounding errors.
  if (axis.reduce((count, each) => count * x.shape[each]!, 1) < 8) return x;
  return through(
    x,
    normalization === 'batch'
      ? layers.batchNormalization({ name })
      : layers.layerNormalization({ name, axis }),
  );
}

export function recipeOf(model: RandomModel): Recipe {
  const shape = [...model.sides, model.channels];
  function net(tf: Tf): LayersModel {
    const inputs = tf.input({ shape });
    const features = model.blocks.reduce((x, block, index) => {
      const y = connect(tf, block, `block${index}`, x);
      return through(normalize(tf, block, `norm${index}`, y), activationOf(tf, block));
    }, inputs);
    return tf.model({
      inputs,
      outputs: through(features, tf.layers.flatten(), tf.layers.dense({ name: 'head', units: 2 })),
    });
  }
  return defineRecipe({
    name: 'random',
    batchSize: model.batchSize,
    epochs: 1,
    inputs: { x: { shape, distribution: 'normal' } },
    networks: { net },
    phases: [
      {
        name: 'fit',
        updates: 'net',
        inputs: ['x'],
        loss({ tf, networks, x }) {
          const error = tf.mean(tf.square(tf.sub(networks.net(x), 1)));
          const slopes = tf.grad((input) => tf.sum(networks.net(input)));
          return { loss: tf.add(error, model.hasPenalty ? tf.sum(tf.square(slopes(x))) : 0) };
        },
      },
    ],
    optimizers: { net: { kind: 'sgd', learningRate: 1 } },
  });
}
