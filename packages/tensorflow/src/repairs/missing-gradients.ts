/**
 * Gradients that TF.js lacks. Most are those of its gradient kernels, which a gradient penalty
 * differentiates in a double backward pass.
 */
import type { Tensor, Tensor4D, Tf } from '@lockstep/shared';
import { pickingGradients } from './picking-gradients.ts';
import { along, paddingBefore, type Pooling } from './pooling.ts';
import type { Gradient } from './replace-kernel.ts';

type Attributes = Parameters<Gradient['gradFunc']>[2];

const run = (tf: Tf, kernel: string, inputs: Record<string, Tensor>, attributes?: object): Tensor =>
  tf.engine().runKernel(kernel, inputs, attributes as Attributes);

export function listMissingGradients(tf: Tf): Gradient[] {
  return [
    ...pickingGradients(tf),
    depthToSpaceGradient(tf),
    eluSecondDerivative(tf),
    resizeSecondDerivative(tf, 'ResizeBilinear'),
    resizeSecondDerivative(tf, 'ResizeNearestNeighbor'),
    maxPoolSecondDerivative(tf, 'MaxPoolGrad', 'AvgPool'),
    maxPoolSecondDerivative(tf, 'MaxPool3DGrad', 'AvgPool3D'),
    convolutionSecondDerivative(tf, {
      forward: 'DepthwiseConv2dNative',
      ofInput: 'DepthwiseConv2dNativeBackpropInput',
      ofFilter: 'DepthwiseConv2dNativeBackpropFilter',
    }),
    convolutionSecondDerivative(tf, {
      forward: 'Conv3D',
      ofInput: 'Conv3DBackpropInputV2',
      ofFilter: 'Conv3DBackpropFilterV2',
    }),
  ];
}

/** The gradient of pixel shuffle moves each block of pixels back into the channels. */
function depthToSpaceGradient(tf: Tf): Gradient {
  const spaceToDepth = (images: Tensor4D, block: number): Tensor => {
    const [count, height, width, channels] = images.shape;
    const blocks = tf.reshape(images, [-1, block, width / block, block * channels]);
    const shape = [count, height / block, width / block, block * block * channels];
    return tf.reshape(tf.transpose(blocks, [0, 2, 1, 3]), shape);
  };
  return {
    kernelName: 'DepthToSpace',
    gradFunc: (dy, _, attributes) => ({
      x() {
        const block = attributes['blockSize'] as number;
        if (attributes['dataFormat'] !== 'NCHW') return spaceToDepth(dy as Tensor4D, block);
        const channelsLast = tf.transpose(dy as Tensor4D, [0, 2, 3, 1]);
        return tf.transpose(spaceToDepth(channelsLast, block), [0, 3, 1, 2]);
      },
    }),
  };
}

/** ELU's gradient is dy where its result y is positive, and dy (y + 1) elsewhere. */
function eluSecondDerivative(tf: Tf): Gradient {
  return {
    kernelName: 'EluGrad',
    inputsToSave: ['dy', 'y'],
    gradFunc: (dz, [dy, y]) => ({
      dy: () => run(tf, 'EluGrad', { dy: dz as Tensor, y: y! }),
      y: () => tf.mul(tf.mul(dz as Tensor, dy!), tf.cast(tf.less(y!, 0), 'float32')),
    }),
  };
}

/** Resizing is linear, so the gradient of its gradient is the resizing itself. */
function resizeSecondDerivative(tf: Tf, forward: string): Gradient {
  return {
    kernelName: `${forward}Grad`,
    gradFunc: (dz, _, attributes) => ({
      dy: () => run(tf, forward, { images: dz as Tensor }, attributes),
      images: () => tf.zerosLike(dz as Tensor),
    }),
  };
}

/** A convolution is linear in its input and in its filter, and so is the gradient of its input. */
function convolutionSecondDerivative(
  tf: Tf,
  { forward, ofInput, ofFilter }: Readonly<Record<'forward' | 'ofInput' | 'ofFilter', string>>,
): Gradient {
  return {
    kernelName: ofInput,
    inputsToSave: ['dy', 'filter'],
    gradFunc(dz, [dy, filter], attributes) {
      const x = dz as Tensor;
      const dataFormat = x.rank === 4 ? 'NHWC' : 'NDHWC';
      const settings = { dilations: x.shape.slice(2).fill(1), dataFormat, ...attributes };
      return {
        dy: () => run(tf, forward, { x, filter: filter! }, settings),
        filter: () =>
          run(tf, ofFilter, { x, dy: dy! }, { ...settings, filterShape: filter!.shape }),
      };
    },
  };
}

/**
 * Makes the gradient of average pooling differentiable: pooling is linear, so the gradient of its
 * gradient is the pooling itself. The gradient's kernel cannot have this rule, since on wasm it
 * divides by other counts than the pooling (`corrections.ts`).
 */
export function averagePoolGradient(tf: Tf, stock: Gradient): Gradient['gradFunc'] {
  return (dy, saved, attributes) => {
    if (tf.engine().state.gradientDepth === 0) return stock.gradFunc(dy, saved, attributes);
    const differentiable = tf.customGrad((given) => ({
      value: stock.gradFunc(given as Tensor, saved, attributes)['x']!(),
      gradFunc: (dz: Tensor) => run(tf, stock.kernelName, { x: dz }, attributes),
    }));
    return { x: () => differentiable(dy as Tensor) };
  };
}

/**
 * The gradient of max pooling copies dy to the maximum of each window, so its own gradient reads
 * those places. The backend's kernel marks them, which breaks ties as the first derivative did.
 * Windows that overlap are marked in separate turns.
 */
function maxPoolSecondDerivative(tf: Tf, kernelName: string, averagePool: string): Gradient {
  return {
    kernelName,
    inputsToSave: ['input', 'output'],
    gradFunc(dz, [input, output], attributes) {
      const pooling = attributes as unknown as Pooling;
      const counts = output!.shape.slice(1, -1);
      const readMaxima = (windows: Tensor): Tensor => {
        const dy = tf.mul(tf.onesLike(output!), windows);
        const marks = run(tf, kernelName, { dy, input: input!, output: output! }, attributes);
        const marked = tf.mul(dz as Tensor, marks);
        return tf.mul(sumWindows(tf, averagePool, marked, pooling, counts), windows);
      };
      return {
        dy: () =>
          disjointWindows(tf, pooling, counts)
            .map(readMaxima)
            .reduce((sum, each) => tf.add(sum, each)),
        input: () => tf.zerosLike(input!),
        output: () => tf.zerosLike(output!),
      };
    },
  };
}

/** Divides a pooling's windows into sets without overlap, each a mask for the pooling's result. */
function disjointWindows(
  tf: Tf,
  { filterSize, strides }: Pooling,
  counts: readonly number[],
): Tensor[] {
  return counts.reduce<Tensor[]>(
    (masks, count, axis) => {
      const period = Math.min(count, Math.ceil(along(filterSize, axis) / along(strides, axis)));
      const shape = [count, ...counts.slice(axis).fill(1)];
      const turns = Array.from({ length: period }, (_turn, turn) =>
        Array.from({ length: count }, (_window, window) => Number(window % period === turn)),
      );
      return masks.flatMap((mask) => turns.map((turn) => tf.mul(mask, tf.tensor(turn, shape))));
    },
    [tf.scalar(1)],
  );
}

/** Sums each window of a pooling. `counts`: the number of windows along each axis. */
function sumWindows(
  tf: Tf,
  averagePool: string,
  x: Tensor,
  pooling: Pooling,
  counts: readonly number[],
): Tensor {
  const { filterSize, strides } = pooling;
  const paddings = counts.map((count, axis): [number, number] => {
    const side = x.shape[axis + 1]!;
    const before = paddingBefore(pooling, axis, side, count);
    const covered = (count - 1) * along(strides, axis) + along(filterSize, axis);
    return [before, Math.max(0, covered - before - side)];
  });
  const padded = paddings.flat().some(Boolean) ? tf.pad(x, [[0, 0], ...paddings, [0, 0]]) : x;
  const dataFormat = x.rank === 4 ? 'NHWC' : 'NDHWC';
  const settings = { filterSize, strides, pad: 'valid', dataFormat };
  const windowSize = counts.reduce((size, _, axis) => size * along(filterSize, axis), 1);
  return tf.mul(run(tf, averagePool, { x: padded }, settings), windowSize);
}
