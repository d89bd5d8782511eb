/** Multinomial logistic regression on columns of cells, trained by AdaGrad in a seeded order. */
import { permutation, streams } from '@lockstep/shared';

export interface CellRows {
  /** The cell of each row, for each input column. */
  readonly inputs: readonly Int32Array[];
  readonly classes: Int32Array;
}

/** Returns the logits of a row. */
export type Classifier = (rows: CellRows, row: number) => Float64Array;

const epochs = 8;
const learningRate = 0.1;

/** Trains a classifier. `sizes` has the number of cells of each input. */
export function trainSoftmax(
  training: CellRows,
  sizes: readonly number[],
  classes: number,
): Classifier {
  const weights = sizes.map((size) => new Float64Array(size * classes));
  const squares = weights.map(({ length }) => new Float64Array(length).fill(1));
  const logitsOf: Classifier = ({ inputs }, row) => {
    const logits = new Float64Array(classes);
    for (const [input, own] of weights.entries())
      for (let at = 0; at < classes; at += 1)
        logits[at]! += own[inputs[input]![row]! * classes + at]!;
    return logits;
  };
  for (let epoch = 0; epoch < epochs; epoch += 1)
    for (const row of permutation(0, streams.permutation, epoch, training.classes.length)) {
      const logits = logitsOf(training, row);
      const highest = Math.max(...logits);
      const odds = logits.map((logit) => Math.exp(logit - highest));
      const total = odds.reduce((sum, each) => sum + each);
      for (const [input, own] of weights.entries())
        for (let each = 0; each < classes; each += 1) {
          const at = training.inputs[input]![row]! * classes + each;
          const gradient = odds[each]! / total - Number(each === training.classes[row]);
          own[at]! -=
            (learningRate * gradient) / Math.sqrt((squares[input]![at]! += gradient * gradient));
        }
    }
  return logitsOf;
}

export function accuracyOf(classifier: Classifier, rows: CellRows): number {
  const right = rows.classes.filter((actual, row) => {
    const logits = classifier(rows, row);
    return logits.indexOf(Math.max(...logits)) === actual;
  });
  return right.length / rows.classes.length;
}
