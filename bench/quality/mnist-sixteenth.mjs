/** A data module with the first sixteenth of MNIST's training images, and its whole test split. */
import { digits } from '../../examples/digits.mjs';

const { fields, splits } = digits(0, 9);

export default {
  fields,
  splits: { ...splits, train: { ...splits.train, length: splits.train.length / 16 } },
};
