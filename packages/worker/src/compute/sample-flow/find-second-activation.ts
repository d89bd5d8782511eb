/** Finds a loss that takes probabilities for logits, and so learns slowly. */
import { lossName } from '../inputs/tensors.ts';
import type { Step, Trace } from './trace.ts';

/** The kernels with which a loss turns logits into probabilities, after those of the activation. */
const chains = [
  ['Softmax', 'Softmax'],
  // `logSoftmax` and `softmaxCrossEntropy` subtract the largest logit first.
  ['Softmax', 'Max', 'Sub', 'Exp'],
  // `sigmoidCrossEntropy`
  ['Sigmoid', 'Abs', 'Neg', 'Exp'],
] as const;

/** Returns the position among the steps of a softmax or sigmoid whose result gets a second one. */
export function findSecondActivation({ steps, makers, results }: Trace): number | undefined {
  function startOf(step: Step | undefined, chain: readonly string[]): Step | undefined {
    if (step?.name !== chain.at(-1)) return undefined;
    if (chain.length === 1) return step;
    return Object.values(step!.inputs)
      .map(({ slot }) => startOf(makers[slot ?? -1], chain.slice(0, -1)))
      .find(Boolean);
  }
  // A metric teaches nothing. Iterating a set also visits the steps that are added on the way.
  const ofLoss = new Set([makers[results[lossName]?.slot ?? -1]]);
  for (const step of ofLoss)
    for (const { slot } of Object.values(step?.inputs ?? {})) ofLoss.add(makers[slot ?? -1]);
  const [first] = [...ofLoss].flatMap((step) =>
    chains.flatMap((chain) => startOf(step, chain) ?? []),
  );
  return first && steps.indexOf(first);
}
