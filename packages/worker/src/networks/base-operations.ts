/**
 * The operations that a recipe has on a frozen base. A packed matrix is float32 only for the length
 * of a product.
 */
import type { Base, Tensor, Tf } from '@lockstep/shared';

export interface FrozenWeight {
  readonly name: string;
  readonly shape: readonly number[];
  /** The weight itself or, with `unpack`, tensors that have a row for each of its rows. */
  readonly parts: readonly Tensor[];
  /** Turns rows of the parts into float32. Call it within `tf.tidy`. */
  readonly unpack?: (rows: readonly Tensor[]) => Tensor;
}

/**
 * Slices begin at multiples of this many rows, where TensorFlow's memory is aligned, so that it
 * need not copy them.
 */
const alignedRows = 64;

/**
 * Creates the operations that a recipe calls on a frozen base. `largestWhole`: a packed matrix with
 * more numbers is multiplied in slices of a quarter of that.
 */
export function baseOperations(
  tf: Tf,
  find: (name: string) => FrozenWeight,
  largestWhole: number,
): Omit<Base, 'shapes'> {
  const matrix = (name: string): FrozenWeight => {
    const found = find(name);
    if (found.shape.length === 2) return found;
    throw new Error(
      `'${name}' has the shape [${found.shape.join(', ')}], but a matrix is needed: read it with weight('${name}')`,
    );
  };
  /**
   * With a gradient of its own, since TF.js would keep the widened matrix for the backward pass.
   */
  const product = (x: Tensor, found: FrozenWeight, isTransposed: boolean): Tensor =>
    tf.customGrad((input) => {
      const { shape } = input as Tensor;
      const rows =
        shape.length === 2 ? (input as Tensor) : tf.reshape(input as Tensor, [-1, shape.at(-1)!]);
      const isSliced =
        found.unpack !== undefined && found.shape[0]! * found.shape[1]! > largestWhole;
      const result = isSliced
        ? inSlices(tf, rows, found, isTransposed, largestWhole / 4)
        : tf.matMul(rows, wide(found), false, !isTransposed);
      const value =
        shape.length === 2 ? result : tf.reshape(result, [...shape.slice(0, -1), result.shape[1]!]);
      return { value, gradFunc: (dy: Tensor) => product(dy, found, !isTransposed) };
    })(x);
  const checkedProduct =
    (isTransposed: boolean) =>
    (x: Tensor, name: string): Tensor => {
      const found = matrix(name);
      const width = found.shape[isTransposed ? 0 : 1];
      if (x.dtype === 'float32' && x.shape.at(-1) === width) return product(x, found, isTransposed);
      const takes = `${isTransposed ? 'linearTransposed' : 'linear'} takes float32 [..., ${width}] for it`;
      throw new Error(
        `'${name}' has the shape [${found.shape.join(', ')}], so ${takes}, not ${x.dtype} [${x.shape.join(', ')}]`,
      );
    };
  return {
    linear: checkedProduct(false),
    linearTransposed: checkedProduct(true),
    embedding(ids, name) {
      const found = matrix(name);
      return tf.tidy(() =>
        tf.reshape(
          wide(found, (all) => tf.gather(all, tf.reshape(ids, [-1]))),
          [...ids.shape, found.shape[1]!],
        ),
      );
    },
    weight(name) {
      const found = find(name);
      return tf.tidy(() => wide(found));
    },
  };
}

/** A weight, or the rows that `choose` takes of it, as float32. */
function wide({ parts, unpack }: FrozenWeight, choose = (all: Tensor): Tensor => all): Tensor {
  const rows = parts.map((part) => choose(part));
  return unpack?.(rows) ?? rows[0]!;
}

/**
 * The product with a matrix that is too large to be widened at once, such as the output layer of a
 * language model.
 */
function inSlices(
  tf: Tf,
  x: Tensor,
  found: FrozenWeight,
  isTransposed: boolean,
  sliceLength: number,
): Tensor {
  const [rows, columns] = found.shape as [number, number];
  const step = alignedRows * Math.ceil(sliceLength / columns / alignedRows);
  const firsts = Array.from({ length: Math.ceil(rows / step) }, (_, index) => index * step);
  const ofSlice = (first: number): Tensor =>
    tf.tidy(() => {
      const count = Math.min(step, rows - first);
      const factor = isTransposed ? tf.slice(x, [0, first], [-1, count]) : x;
      const slice = wide(found, (all) => tf.slice(all, [first, 0], [count, -1]));
      return tf.matMul(factor, slice, false, !isTransposed);
    });
  if (!isTransposed) return tf.concat(firsts.map(ofSlice), 1);
  return firsts.slice(1).reduce((sum, first) => {
    const next = tf.tidy(() => tf.add(sum, ofSlice(first)));
    sum.dispose();
    return next;
  }, ofSlice(0));
}
