/**
 * The features in which the evaluation `quality` compares images: three convolutions and a dense
 * layer, on images of 28 x 28 pixels. Grey images of that size get the weights of a classifier of
 * digits. All others are scaled to it and get random weights, which tell noise and a collapse from
 * good images, but not good ones from better ones.
 */
import {
  elementCount,
  inputRows,
  qualityFeatures,
  type RealSpec,
  type Tensor,
  type Tensor4D,
  type Tf,
} from '@lockstep/shared';
import { guessSquare, imageShape } from '../common/image-shape.ts';
import { digitWeights } from './digit-weights.ts';

const side = 28;

interface Layer {
  readonly shape: number[];
  readonly kernel: Float32Array;
  readonly bias: Float32Array;
}

const kernelShapes = (channels: number): number[][] => [
  [5, 5, channels, 16],
  [3, 3, 16, 32],
  [3, 3, 32, 32],
  [4 * 4 * 32, qualityFeatures],
];

/**
 * Creates the function from images [n, ...shape], as the recipe has them, to [n, features].
 * `dataShape`: of an image in the data, if that is known, for a recipe that reads it as one row.
 */
export function createQualityFeatures(
  tf: Tf,
  { shape, range: [black, white] }: RealSpec,
  dataShape: readonly number[] = shape,
): (images: Tensor) => Tensor {
  const stored = elementCount(dataShape) === elementCount(shape) ? dataShape : shape;
  const [height, width, channels = 1] = imageShape(shape, guessSquare(stored));
  const hasSize = height === side && width === side;
  const layers = kernelShapes(channels).map(hasSize && channels === 1 ? trainedLayer : randomLayer);
  const resize = (images: Tensor4D): Tensor4D => {
    // Interpolation alone would skip most pixels of a large image.
    const pool = [height, width].map((length) => Math.max(1, Math.floor(length / side)));
    const window = pool as [number, number];
    return tf.image.resizeBilinear(tf.avgPool(images, window, window, 'valid'), [side, side]);
  };
  return (images) => {
    const count = images.shape[0];
    const pixels = tf
      .div(tf.sub(images, black), white - black)
      .reshape<Tensor4D>([count, height, width, channels]);
    return layers.reduce<Tensor>(
      (hidden, { shape, kernel, bias }) => {
        const weights = tf.tensor(kernel, shape);
        const product =
          shape.length === 2
            ? tf.matMul(hidden.reshape([count, shape[0]!]), weights)
            : tf.conv2d(hidden as Tensor4D, weights as Tensor4D, 2, 'same');
        return tf.relu(tf.add(product, tf.tensor(bias)));
      },
      hasSize ? pixels : resize(pixels),
    );
  };
}

function trainedLayer(shape: number[], index: number): Layer {
  const [kernel, bias] = digitWeights.slice(2 * index, 2 * index + 2).map(({ scale, levels }) => {
    const bytes = Buffer.from(levels, 'base64');
    return Float32Array.from(new Int8Array(bytes), (level) => level * scale);
  });
  return { shape, kernel: kernel!, bias: bias! };
}

/** He's initialization, with the same seed in every run. */
function randomLayer(shape: number[], index: number): Layer {
  const deviation = Math.sqrt(2 / elementCount(shape.slice(0, -1)));
  const normals = inputRows({ shape, distribution: 'normal' }, 0, index, 0, 0, 1);
  const kernel = normals.map((value) => value * deviation);
  return { shape, kernel, bias: new Float32Array(shape.at(-1)!) };
}
