/**
 * Gradients of operations in which each element reaches only a few others. Their memory grows with the
 * length of an axis, where a product with the operation's matrix would take its square.
 */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';

/** The gradient of `mirrorPad` along one axis: the mirrored borders are added to their sources. */
export function foldBorders(
  tf: Tf,
  dy: Tensor,
  axis: number,
  [before, after]: readonly [number, number],
  mode: 'reflect' | 'symmetric',
): Tensor {
  if (before + after === 0) return dy;
  const size = dy.shape[axis]! - before - after;
  // A reflection leaves out the element at the edge.
  const skipped = mode === 'reflect' ? 1 : 0;
  const cut = (start: number, length: number): Tensor =>
    tf.slice(dy, dy.shape.map(() => 0).with(axis, start), dy.shape.with(axis, length));
  const fold = (sum: Tensor, start: number, length: number, source: number): Tensor => {
    if (length === 0) return sum;
    const paddings = dy.shape.map((_, each): [number, number] =>
      each === axis ? [source, size - source - length] : [0, 0],
    );
    return tf.add(sum, tf.pad(tf.reverse(cut(start, length), axis), paddings));
  };
  const withFirst = fold(cut(before, size), 0, before, skipped);
  return fold(withFirst, before + size, after, size - skipped - after);
}

/**
 * The gradient of resizing one axis from `size` elements. `positions`: where each element of the
 * result lies among those, which is what resizing makes of 0, 1, 2, .... `scale`: how many elements of
 * the result lie between two of them.
 */
export function gatherResized(
  tf: Tf,
  dy: Tensor,
  axis: number,
  { size, positions, scale }: { size: number; positions: Tensor; scale: number },
): Tensor {
  const length = dy.shape[axis]!;
  // Wide enough for every way of aligning pixels. What lies too far away gets the weight 0.
  const width = Math.min(length, Math.ceil(2.5 * scale) + 3);
  const band = Int32Array.from({ length: size * width }, (_, index) => {
    const first = Math.floor((Math.floor(index / width) - 1) * scale) - 1;
    return Math.max(0, Math.min(length - width, first)) + (index % width);
  });
  const indices = tf.tensor1d(band, 'int32');
  const distances = tf.sub(
    tf.reshape(tf.gather(tf.reshape(positions, [length]), indices), [size, width, 1]),
    tf.reshape(tf.range(0, size), [size, 1, 1]),
  );
  const weights = tf.relu(tf.sub(1, tf.abs(distances)));
  const outer = elementCount(dy.shape.slice(0, axis));
  const near = tf.gather(tf.reshape(dy, [outer, length, -1]), indices, 1);
  const sums = tf.sum(tf.mul(tf.reshape(near, [outer, size, width, -1]), weights), 2);
  return tf.reshape(sums, dy.shape.with(axis, size));
}
