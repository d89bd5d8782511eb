/** Arithmetic on answers, as metrics have it: each with what it gives. */
import type { Tensor, Tf } from '@lockstep/shared';

export interface BoolCase {
  readonly compute: (tf: Tf, logits: Tensor, label: Tensor) => Tensor;
  readonly expected: readonly number[];
}

export const logits = [
  [1, -2, 3],
  [4, 5, -6],
  [7, 8, 9],
  [0, 0.5, 0.2],
];
export const labels = [2, 1, 1, 1];

const isRight = (logits: Tensor, label: Tensor): Tensor => logits.argMax(1).equal(label);
const isPositive = (logits: Tensor): Tensor => logits.greater(0);

export const counted: Readonly<Record<string, BoolCase>> = {
  accuracy: { compute: (_, logits, label) => isRight(logits, label).mean(), expected: [0.75] },
  'a sum': { compute: (_, logits, label) => isRight(logits, label).sum(), expected: [3] },
  'means of columns': {
    compute: (_, logits) => isPositive(logits).mean(0),
    expected: [0.75, 0.75, 0.75],
  },
  'times numbers': {
    compute: (tf, logits, label) => tf.mul(isRight(logits, label), [1, 2, 3, 4]),
    expected: [1, 2, 0, 4],
  },
  'times labels': {
    compute: (tf, logits, label) => tf.mul(isRight(logits, label), label).mean(),
    expected: [1],
  },
  'times each other': {
    compute: (tf, logits, label) => tf.mul(isRight(logits, label), label.equal(1)),
    expected: [0, 1, 0, 1],
  },
  'added to each other': {
    compute: (tf, logits, label) => tf.add(isRight(logits, label), label.equal(1)),
    expected: [1, 2, 1, 2],
  },
  'one from the other': {
    compute: (tf, logits, label) => tf.sub(label.equal(1), isRight(logits, label)),
    expected: [-1, 0, 1, 0],
  },
  chosen: {
    compute: (tf, logits, label) =>
      tf.where(isRight(logits, label), label, tf.zerosLike(label)).mean(),
    expected: [1],
  },
  largest: { compute: (_, logits) => isPositive(logits).max(1), expected: [1, 1, 1, 1] },
  smallest: { compute: (_, logits) => isPositive(logits).min(1), expected: [0, 0, 1, 0] },
  negative: {
    compute: (_, logits, label) => isRight(logits, label).neg(),
    expected: [-1, -1, -0, -1],
  },
  squares: {
    compute: (_, logits, label) => isRight(logits, label).square(),
    expected: [1, 1, 0, 1],
  },
  'counted up': {
    compute: (_, logits, label) => isRight(logits, label).cumsum(),
    expected: [1, 2, 2, 3],
  },
  clipped: {
    compute: (_, logits, label) => isRight(logits, label).clipByValue(0, 0.5),
    expected: [0.5, 0.5, 0, 0.5],
  },
  'a mean of labels': { compute: (_, _logits, label) => label.mean(), expected: [1.25] },
  'exponentials of labels': {
    compute: (tf, _, label) => tf.exp(tf.sub(label, label)),
    expected: [1, 1, 1, 1],
  },
};
