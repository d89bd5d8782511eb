/** Repairs how TF.js's gradient tape records an operation. */
import type { Tensor, Tf } from '@lockstep/shared';

interface TapeNode {
  readonly outputs: readonly Tensor[];
  gradient?: unknown;
}

interface Engine {
  readonly state: {
    readonly gradientDepth: number;
    readonly activeTape: TapeNode[];
    readonly scopeStack: readonly { readonly name: string }[];
  };
  addTapeNode?(
    name: string,
    inputs: Readonly<Record<string, Tensor>>,
    outputs: readonly Tensor[],
    gradient: unknown,
    saved: readonly Tensor[],
    ...rest: unknown[]
  ): void;
}

/**
 * Has the tape explain a missing gradient. With `isOrdered`, it also lists an operation before the
 * copies of its results that its gradient reads. TF.js lists them first, and so takes them for
 * constants: of a gradient within a loss, such as a penalty on the slope of a network with tanh, it
 * would differentiate only a part.
 */
export function repairTape(tf: Tf, isOrdered: boolean): void {
  const engine = tf.engine() as unknown as Engine;
  // An own property hides the class's method; deleting it restores the method.
  delete engine.addTapeNode;
  const add = engine.addTapeNode!.bind(engine);
  engine.addTapeNode = (name, inputs, outputs, gradient, given, ...rest) => {
    const { activeTape: tape, gradientDepth } = engine.state;
    // Its gradient reads what is neither its input nor its result.
    if (isOrdered && gradientDepth > 1 && name === 'softmaxCrossEntropy__op' && given.length > 0)
      throw new Error(
        'tf.losses.softmaxCrossEntropy cannot be differentiated twice, which a gradient penalty (tf.grad within a loss) needs: use tf.logSoftmax',
      );
    // Its gradient reads its input without saving it. A copy shares the data, and keeps it alive.
    const isUnsaved = name === 'logSigmoid__op' && '0' in inputs;
    const saved = isUnsaved ? [tf.keep(tf.clone(inputs[0]!))] : given;
    add(name, inputs, outputs, gradient, saved, ...rest);
    tape.at(-1)!.gradient ??= refusal(name, engine);
    if (!isOrdered) return;
    let place = tape.length - 1;
    const copies = new Set(saved);
    while (place > 0 && copies.has(tape[place - 1]!.outputs[0]!)) place -= 1;
    tape.splice(place, 0, tape.pop()!);
  };
}

/**
 * Stands in for a gradient that is missing. The error is made during the forward pass, so that its
 * stack has the line that called the operation.
 */
function refusal(kernel: string, { state }: Engine): () => never {
  const isOfGradient = state.scopeStack.some(({ name }) => name === 'backward');
  const error = new Error(
    isOfGradient
      ? `a gradient penalty (tf.grad within a loss) needs a second derivative, and ${kernel} has no gradient: use another operation, or leave it out of the penalty`
      : `${kernel} has no gradient: use another operation, apply it before any weights, or give it one with tf.customGrad`,
  );
  return () => {
    throw error;
  };
}
