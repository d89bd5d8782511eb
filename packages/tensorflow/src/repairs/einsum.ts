/** Sums of products in Einstein's notation, as transposes and matrix products, which have gradients. */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { Gradient } from './replace-kernel.ts';

/** A tensor with a label for each axis. */
interface Operand {
  readonly tensor: Tensor;
  readonly labels: readonly string[];
}

/**
 * Multiplies operands from left to right, and sums over the labels that `output` lacks. An axis of
 * size 1 is broadcast.
 */
function contract(tf: Tf, given: readonly Operand[], output: readonly string[]): Tensor {
  const sizes = new Map<string, number>();
  const operands = given.map(({ tensor, labels }): Operand => {
    const kept = labels.filter((label, axis) => {
      const size = tensor.shape[axis]!;
      if (size === 1) return false;
      if ((sizes.get(label) ?? size) !== size)
        throw new Error(`einsum's axis '${label}' has the sizes ${sizes.get(label)} and ${size}`);
      sizes.set(label, size);
      return true;
    });
    return { tensor: tf.squeeze(tensor), labels: kept };
  });
  const shapeOf = (labels: readonly string[]): number[] =>
    labels.map((label) => sizes.get(label) ?? 1);

  /** Makes one axis of each group of labels, and sums over all others. */
  function arrange({ tensor, labels }: Operand, ...groups: (readonly string[])[]): Tensor {
    const wanted = groups.flat().filter((label) => labels.includes(label));
    const summed = [...labels.keys()].filter((axis) => !wanted.includes(labels[axis]!));
    const left = labels.filter((label) => wanted.includes(label));
    const order = wanted.map((label) => left.indexOf(label));
    const sums = summed.length > 0 ? tf.sum(tensor, summed) : tensor;
    const isInOrder = order.every((axis, place) => axis === place);
    return tf.reshape(
      isInOrder ? sums : tf.transpose(sums, order),
      groups.map((group) => elementCount(shapeOf(group))),
    );
  }

  const product = operands.reduce((a, b, index) => {
    const needed = [...output, ...operands.slice(index + 1).flatMap(({ labels }) => labels)];
    const shared = a.labels.filter((label) => b.labels.includes(label));
    const batch = shared.filter((label) => needed.includes(label));
    const inner = shared.filter((label) => !needed.includes(label));
    const isOwn = (label: string): boolean => needed.includes(label) && !shared.includes(label);
    const rows = a.labels.filter(isOwn);
    const columns = b.labels.filter(isOwn);
    const left = arrange(a, batch, rows, inner);
    const right = arrange(b, batch, inner, columns);
    const floats = (x: Tensor): Tensor => (x.dtype === 'float32' ? x : tf.cast(x, 'float32'));
    const matrices =
      inner.length === 0 ? tf.mul(left, right) : tf.matMul(floats(left), floats(right));
    const labels = [...batch, ...rows, ...columns];
    return { tensor: tf.reshape(matrices, shapeOf(labels)), labels };
  });
  return arrange(product, ...output.map((label) => [label]));
}

/** Labels for leading axes, which count from the last one, as broadcasting does. */
const leadingLabels = (count: number): string[] =>
  Array.from({ length: count }, (_, axis) => `...${count - axis}`);

/** Computes `tf.einsum`. Undefined for a diagonal, such as `ii->i`. */
export function einsum(tf: Tf, equation: string, tensors: readonly Tensor[]): Tensor | undefined {
  const [left, right, ...others] = equation.replaceAll(/\s/g, '').split('->');
  const labelsOf = (term: string, leading: number): string[] =>
    (term.match(/\.{3}|./g) ?? []).flatMap((label) =>
      label === '...' ? leadingLabels(leading) : label,
    );
  const terms = left!.split(',');
  const counts = terms.map((term, index) =>
    term.includes('...') ? Math.max(0, (tensors[index]?.rank ?? 0) - term.length + 3) : 0,
  );
  const inputs = terms.map((term, index) => labelsOf(term, counts[index]!));
  const output = labelsOf(right ?? '', Math.max(...counts));
  const fits =
    right !== undefined &&
    others.length === 0 &&
    inputs.map(({ length }) => length).join() === tensors.map(({ rank }) => rank).join() &&
    output.every((label) => inputs.flat().includes(label));
  if (!fits)
    throw new Error(
      `the equation '${equation}' does not fit tensors of the shapes ${tensors.map(({ shape }) => `[${shape.join(', ')}]`).join(' and ')}: give einsum a label for each axis, and after -> those of the result`,
    );
  if ([...inputs, output].some((labels) => new Set(labels).size < labels.length)) return undefined;
  const operands = tensors.map((tensor, index) => ({ tensor, labels: inputs[index]! }));
  return contract(tf, operands, output);
}

/**
 * The gradient of a factor of `matMul` that is broadcast. The product itself sums over the batch, so
 * no matrix is made for each sample.
 */
export function broadcastProductGradient(tf: Tf, plain: Gradient): Gradient['gradFunc'] {
  return (dy, saved, attributes) => {
    const labelled = (tensor: Tensor, [rows, columns]: string): Operand => ({
      tensor,
      labels: [...leadingLabels(tensor.rank - 2), rows!, columns!],
    });
    const a = labelled(saved[0]!, attributes['transposeA'] ? 'km' : 'mk');
    const b = labelled(saved[1]!, attributes['transposeB'] ? 'nk' : 'kn');
    const result = labelled(dy as Tensor, 'mn');
    const batchOf = ({ tensor }: Operand): string => tensor.shape.slice(0, -2).join();
    const gradients = plain.gradFunc(dy, saved, attributes);
    for (const [name, own, other] of [['a', a, b] as const, ['b', b, a] as const]) {
      const { shape } = own.tensor;
      const output = own.labels.filter((_, axis) => shape[axis] !== 1);
      if (batchOf(own) !== batchOf(result))
        gradients[name] = () => tf.reshape(contract(tf, [other, result], output), shape);
    }
    return gradients;
  };
}
