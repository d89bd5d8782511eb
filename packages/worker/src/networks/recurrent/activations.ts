/** The activations of recurrent cells whose derivative follows from their result. */
import type { Tensor, Tf } from '@lockstep/shared';

/** The function x => apply(scale * x + offset). Scale and offset go into the cell's weights. */
export interface Activation {
  readonly scale: number;
  readonly offset: number;
  readonly apply: (x: Tensor) => Tensor;
  /** Multiplies `dy` by the derivative of `apply` at the place where its result is `y`. */
  readonly gradient: (dy: Tensor, y: Tensor) => Tensor;
}

/** Finds an activation by its class name in TF.js. */
export function findActivation(tf: Tf, name: string): Activation | undefined {
  /** Runs a kernel that only some backends have. Not all of these have a gradient, which a tape needs. */
  const run = (kernel: string, inputs: Record<string, Tensor>): Tensor | undefined =>
    tf.engine().isTapeOn()
      ? undefined
      : tf.getKernel(kernel, tf.getBackend()) && tf.engine().runKernel<Tensor>(kernel, inputs);
  const parabola = (y: Tensor): Tensor => tf.mul(y, tf.sub(1, y));
  const plain = { scale: 1, offset: 0 };
  const activations: Readonly<Record<string, Activation>> = {
    linear: { ...plain, apply: (x) => x, gradient: (dy) => dy },
    relu: {
      ...plain,
      apply: (x) => tf.relu(x),
      gradient: (dy, y) => run('ReluGrad', { dy, value: y }) ?? tf.mul(dy, tf.step(y)),
    },
    tanh: {
      ...plain,
      apply: (x) => tf.tanh(x),
      gradient: (dy, y) => run('TanhGrad', { dy, value: y }) ?? tf.mul(dy, tf.sub(1, tf.square(y))),
    },
    sigmoid: {
      ...plain,
      apply: (x) => tf.sigmoid(x),
      gradient: (dy, y) => run('SigmoidGrad', { dy, y }) ?? tf.mul(dy, parabola(y)),
    },
    hardSigmoid: {
      scale: 0.2,
      offset: 0.5,
      apply: (x) => run('Saturate', { x }) ?? tf.clipByValue(x, 0, 1),
      gradient: (dy, y) => run('SaturateGrad', { dy, y }) ?? tf.mul(dy, tf.step(parabola(y))),
    },
  };
  return Object.hasOwn(activations, name) ? activations[name] : undefined;
}
