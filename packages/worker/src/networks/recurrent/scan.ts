/**
 * Runs a cell over a sequence, with backpropagation through time. Only what depends on the
 * neighbouring time step is computed in the two loops. The local derivatives and the gradient of the
 * recurrent kernel are computed once for all time steps.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { Cell } from './cells.ts';

export interface Scan {
  readonly cell: Cell;
  readonly steps: number;
  /** For each of the cell's products: the inputs' part of it, [steps * batch, columns]. */
  readonly projected: readonly Tensor[];
  /** For each of the cell's products: its columns of the recurrent kernel. */
  readonly kernels: readonly Tensor[];
  readonly initialStates: readonly Tensor[];
  /** [steps * batch, units], with 0 where a time step leaves a sample's states as they are. */
  readonly mask: Tensor | undefined;
  /** The factors of recurrent dropout, [batch, units]. */
  readonly dropout: Tensor | undefined;
  readonly returnsSequence: boolean;
}

/** Returns the last states, and the output: of all time steps, or of the last. */
export function scan(tf: Tf, given: Scan): { output: Tensor; states: Tensor[] } {
  const { projected, kernels, initialStates, mask, dropout, steps, returnsSequence } = given;
  // A custom gradient has one result, so the outputs and the further states are joined.
  const joined = tf.customGrad((...inputs) => {
    const { results, ofSteps } = forward(tf, given);
    const tensors = [...projected, ...kernels, ...initialStates, mask, dropout, ...ofSteps.flat()];
    (inputs.at(-1) as (tensors: Tensor[]) => void)(tensors.filter((x) => x !== undefined));
    const gradFunc = (dy: Tensor, copies: Tensor[]): Tensor[] => {
      let index = 0;
      const next = (): Tensor => copies[index++]!;
      const saved: Scan = {
        ...given,
        projected: projected.map(next),
        kernels: kernels.map(next),
        initialStates: initialStates.map(next),
        mask: mask && next(),
        dropout: dropout && next(),
      };
      // A gradient penalty differentiates this gradient, so the tape has to see the forward pass too.
      const savedSteps = tf.engine().isTapeOn()
        ? forward(tf, saved).ofSteps
        : ofSteps.map((each) => each.map(next));
      return backward(tf, saved, unstackRows(tf, dy, results.length), savedSteps);
    };
    return { value: tf.concat(results), gradFunc };
  })(...projected, ...kernels, ...initialStates);
  const batch = initialStates[0]!.shape[0];
  const outputs = returnsSequence ? steps : 1;
  return {
    output: tf.slice(joined, 0, outputs * batch),
    states: initialStates.map((_, index) => tf.slice(joined, (outputs - 1 + index) * batch, batch)),
  };
}

function forward(tf: Tf, given: Scan): { results: Tensor[]; ofSteps: Tensor[][] } {
  const { cell, steps, kernels, mask, dropout, returnsSequence } = given;
  const masks = mask && byStep(tf, [mask, tf.sub(1, mask)], steps);
  const outputs: Tensor[] = [];
  let states = given.initialStates;
  const ofSteps = byStep(tf, given.projected, steps).map((projected, step) => {
    const next = tf.tidy(() => {
      const found = cell.forward(projected, kernels, withDropout(tf, states, dropout));
      if (masks === undefined) return found;
      const [taken, skipped] = masks[step]!;
      const blend = (state: Tensor, index: number): Tensor =>
        tf.add(tf.mul(state, taken!), tf.mul(states[index]!, skipped!));
      return { ...found, states: found.states.map(blend) };
    });
    states = next.states;
    if (returnsSequence && step < steps - 1) outputs.push(states[0]!);
    return next.saved;
  });
  return { results: [...outputs, ...states], ofSteps };
}

/** Returns the gradients of `projected`, `kernels` and `initialStates`. */
function backward(
  tf: Tf,
  { cell, steps, kernels, initialStates, mask, dropout, returnsSequence }: Scan,
  ofResults: readonly Tensor[],
  ofSteps: readonly (readonly Tensor[])[],
): Tensor[] {
  const saved = joinSteps(tf, ofSteps);
  const derivatives = tf.tidy(() => byStep(tf, cell.derivatives(saved), steps));
  const masks = mask && byStep(tf, [mask, tf.sub(1, mask)], steps);
  const transposed = kernels.map((kernel) => tf.transpose(kernel));
  const ofProjected: Tensor[][] = [];
  let gradients = ofResults.slice(-initialStates.length);
  for (let step = steps - 1; step >= 0; step -= 1)
    [gradients, ofProjected[step]] = tf.tidy((): [Tensor[], Tensor[]] => {
      const [taken, skipped] = masks?.[step] ?? [];
      const ofNew = taken ? gradients.map((each) => tf.mul(each, taken)) : gradients;
      const { states, projected } = cell.backward(derivatives[step]!, transposed, ofNew);
      const ofOld = withDropout(tf, states, dropout).map((each, index) =>
        skipped ? tf.add(each, tf.mul(gradients[index]!, skipped)) : each,
      );
      if (returnsSequence && step > 0) ofOld[0] = tf.add(ofOld[0]!, ofResults[step - 1]!);
      return [ofOld, projected];
    });
  const joined = joinSteps(tf, ofProjected);
  const ofKernels = joined.map((each, index) => tf.matMul(saved[index]!, each, true));
  return [...joined, ...ofKernels, ...gradients];
}

/** Recurrent dropout applies to the first state alone. */
function withDropout(tf: Tf, states: readonly Tensor[], factors?: Tensor): readonly Tensor[] {
  return factors ? states.with(0, tf.mul(states[0]!, factors)) : states;
}

/** Cuts a matrix into `count` blocks of rows. TensorFlow copies nothing for that. */
function unstackRows(tf: Tf, matrix: Tensor, count: number): Tensor[] {
  return count === 1 ? [matrix] : tf.unstack(tf.reshape(matrix, [count, -1, matrix.shape[1]!]));
}

/** Turns a list of tensors of all time steps into such a list for each step. */
function byStep(tf: Tf, tensors: readonly Tensor[], steps: number): Tensor[][] {
  const unstacked = tensors.map((tensor) => unstackRows(tf, tensor, steps));
  return Array.from({ length: steps }, (_, step) => unstacked.map((each) => each[step]!));
}

/** The inverse of `byStep`. */
function joinSteps(tf: Tf, ofSteps: readonly (readonly Tensor[])[]): Tensor[] {
  return ofSteps[0]!.map((_, index) => tf.concat(ofSteps.map((each) => each[index]!)));
}
