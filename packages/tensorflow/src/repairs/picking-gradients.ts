/** Gradients of operations that pick elements, or put them in their places. TF.js has none. */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { Gradient } from './replace-kernel.ts';

/** Adds the rows of `dy` at their `positions` among the first `axes` axes of `shape`. */
function addAt(tf: Tf, dy: Tensor, positions: Tensor, shape: number[], axes: number): Tensor {
  if (dy.size === 0) return tf.zeros(shape);
  const rows = tf.reshape(dy, [positions.size, -1]);
  const count = elementCount(shape.slice(0, axes));
  return tf.reshape(tf.unsortedSegmentSum(rows, tf.reshape(positions, [-1]), count), shape);
}

/** Turns the coordinates along the last axis of `indices` into positions. */
function positionsOf(tf: Tf, indices: Tensor, shape: readonly number[]): Tensor {
  return tf
    .unstack(tf.reshape(indices, [-1, indices.shape.at(-1)!]), 1)
    .reduce((sum, each, axis) => tf.add(tf.mul(sum, tf.scalar(shape[axis]!, 'int32')), each));
}

/** The rows that a scatter has written. It takes a vector of indices as a list of rows. */
function readScattered(tf: Tf, dy: Tensor, indices: Tensor, updates: Tensor): Tensor {
  const coordinates = indices.rank > 1 ? indices : tf.reshape(indices, [-1, 1]);
  const rows = tf.reshape(dy, [elementCount(dy.shape.slice(0, coordinates.shape.at(-1))), -1]);
  return tf.reshape(tf.gather(rows, positionsOf(tf, coordinates, dy.shape)), updates.shape);
}

export const pickingGradients = (tf: Tf): Gradient[] => [
  {
    kernelName: 'GatherNd',
    inputsToSave: ['params', 'indices'],
    gradFunc: (dy, [params, indices]) => ({
      params() {
        const positions = positionsOf(tf, indices!, params!.shape);
        return addAt(tf, dy as Tensor, positions, params!.shape, indices!.shape.at(-1)!);
      },
    }),
  },
  {
    kernelName: 'TopK',
    inputsToSave: ['x'],
    outputsToSave: [false, true],
    gradFunc: (dys, [x, indices]) => ({
      x() {
        const { shape, size, rank } = x!;
        const starts = tf.reshape(
          tf.range(0, size, shape.at(-1), 'int32'),
          shape.with(rank - 1, 1),
        );
        return addAt(tf, (dys as Tensor[])[0]!, tf.add(indices!, starts), shape, rank);
      },
    }),
  },
  {
    kernelName: 'StridedSlice',
    inputsToSave: ['x'],
    gradFunc: (dy, [x], attributes) => ({
      x() {
        const all = tf.reshape(tf.range(0, x!.size, 1, 'int32'), x!.shape);
        const positions: Tensor = tf.engine().runKernel('StridedSlice', { x: all }, attributes);
        return addAt(tf, dy as Tensor, positions, x!.shape, x!.rank);
      },
    }),
  },
  {
    kernelName: 'Diag',
    inputsToSave: ['x'],
    gradFunc: (dy, [x]) => ({
      x() {
        const { size, shape } = x!;
        const diagonal = tf.range(0, size * size, size + 1, 'int32');
        return tf.reshape(tf.gather(tf.reshape(dy as Tensor, [size * size]), diagonal), shape);
      },
    }),
  },
  {
    kernelName: 'ScatterNd',
    inputsToSave: ['indices', 'updates'],
    gradFunc: (dy, [indices, updates]) => ({
      updates: () => readScattered(tf, dy as Tensor, indices!, updates!),
    }),
  },
  {
    kernelName: 'TensorScatterUpdate',
    inputsToSave: ['indices', 'updates'],
    gradFunc: (dy, [indices, updates]) => ({
      tensor: () => tf.tensorScatterUpdate(dy as Tensor, indices!, tf.zeros(updates!.shape)),
      updates: () => readScattered(tf, dy as Tensor, indices!, updates!),
    }),
  },
];
