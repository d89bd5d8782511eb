import { builtInClassOf, inputOf, type Layer } from '@lockstep/models/core';
import type { Tensor, Tf } from '@lockstep/shared';

interface Activated {
  readonly activation: { apply(x: Tensor): Tensor };
  readonly maxValue?: number;
}

/**
 * Makes the activation `relu6`, and the layer `reLU` with a `maxValue` of 6, one kernel in each
 * direction, where the backend has them. TF.js takes two forward, and four or more backward.
 */
export function composeRelu6(tf: Tf, layer: Layer): void {
  if (tf.getKernel('Relu6Grad', tf.getBackend()) === undefined) return;
  const relu6 = tf.customGrad((...inputs) => {
    const [x, save] = inputs as unknown as [Tensor, (tensors: Tensor[]) => void];
    const value = tf.relu6(x);
    save([value]);
    // The kernel has no derivative of its own, which a gradient penalty needs.
    const gradFunc = (dy: Tensor, [y]: Tensor[]): Tensor =>
      tf.engine().isTapeOn()
        ? tf.mul(dy, tf.step(tf.mul(y!, tf.sub(6, y!))))
        : tf.engine().runKernel('Relu6Grad', { dy, y: y! });
    return { value, gradFunc };
  });
  const isCovered = ({ dtype }: Tensor): boolean =>
    dtype === 'float32' && tf.engine().state.gradientDepth > 0;
  const { activation, maxValue } = layer as unknown as Activated;
  if (builtInClassOf(activation) === 'relu6') {
    const stock = activation.apply.bind(activation);
    activation.apply = (x) => (isCovered(x) ? relu6(x) : stock(x));
  } else if (builtInClassOf(layer) === 'ReLU' && maxValue === 6) {
    const stock = layer.call.bind(layer);
    layer.call = (inputs, kwargs) =>
      isCovered(inputOf(inputs)) ? relu6(inputOf(inputs)) : stock(inputs, kwargs);
  }
}
