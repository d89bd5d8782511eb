/** A layer made of a function, as Keras' `Lambda`, with weights if it needs any. */
import type { initializers, layers, LayerVariable, Shape } from '@tensorflow/tfjs';
import type { Tensor, Tf } from '@lockstep/shared';

type Initializer = ReturnType<typeof initializers.zeros>;

/** Returns a trainable weight of the layer. It is created when the layer is built. */
type GetWeight = (name: string, shape: readonly number[], initializer: Initializer) => Tensor;

interface LambdaSettings {
  /** The name by which checkpoints know the layer's weights. Default: a numbered one. */
  readonly name?: string;
  /** The shape of one sample, for the first layer of `tf.sequential`. */
  readonly inputShape?: Shape;
}

/**
 * Sizes that stand for the batch and for other unknown axes while the layer is built. They can be
 * halved and grouped. An axis of the output that differs between the trials is unknown.
 */
const trials = [
  { batch: 4, other: 16 },
  { batch: 8, other: 32 },
] as const;

/**
 * Makes a layer of a function of tensors. The function gets the layer's input, or a list if the
 * layer is applied to several, and `weight`, which declares and returns a trainable weight. The
 * weights and the output's shape are found by calling it on zeros.
 *
 * @example
 * import { lambdaLayer, type Tensor4D, type Tf } from 'lockstep';
 *
 * const pixelShuffle = (tf: Tf) => lambdaLayer(tf, (x: Tensor4D) => tf.depthToSpace(x, 2));
 * const gain = (tf: Tf, name: string) =>
 *   lambdaLayer(tf, (x, weight) => x.mul(weight('gamma', [1], tf.initializers.ones())), { name });
 */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the function states its input.
export function lambdaLayer<Input extends Tensor | readonly Tensor[] = Tensor>(
  tf: Tf,
  compute: (input: Input, weight: GetWeight) => Tensor,
  settings: LambdaSettings = {},
): layers.Layer {
  if (typeof compute !== 'function')
    throw new Error('lambdaLayer takes tf and a function: lambdaLayer(tf, (x) => tf.relu(x))');
  const variables = new Map<string, LayerVariable>();

  // The class is not registered: a model.json cannot hold the function.
  class Lambda extends tf.layers.Layer {
    static readonly className = 'Lambda';

    override build(shapes: Shape | Shape[]): void {
      this.tryOnZeros(shapes, trials[0]);
      super.build(shapes);
    }

    override computeOutputShape(shapes: Shape | Shape[]): Shape {
      const [first, second] = trials.map((trial) => this.tryOnZeros(shapes, trial));
      return first!.map((size, axis) => (size === second![axis] ? size : null));
    }

    override call(given: Tensor | Tensor[]): Tensor {
      const inputs = [given].flat();
      return tf.tidy(() => {
        const input = (inputs.length === 1 ? inputs[0] : inputs) as Input;
        const output: unknown = compute(input, (...declared) => this.readWeight(...declared));
        if (!(output instanceof tf.Tensor))
          throw new Error('the function of a lambdaLayer must return one tensor');
        return output;
      });
    }

    /** Returns the shape of the result. */
    tryOnZeros(shapes: Shape | Shape[], { batch, other }: (typeof trials)[number]): number[] {
      const list = (Array.isArray(shapes[0]) ? shapes : [shapes]) as Shape[];
      const zerosOf = (shape: Shape): Tensor =>
        tf.zeros(shape.map((size, axis) => size ?? (axis === 0 ? batch : other)));
      return tf.tidy(() => this.call(list.map(zerosOf)).shape);
    }

    readWeight(name: string, shape: readonly number[], initializer: Initializer): Tensor {
      if (variables.has(name)) return variables.get(name)!.read();
      if (this.built)
        throw new Error(
          `the weight '${name}' was not read when the layer was built: read the same weights in every call`,
        );
      if (!Array.isArray(shape) || typeof initializer?.apply !== 'function')
        throw new Error(
          `the weight '${name}' needs a shape and an initializer, as in weight('${name}', [8], tf.initializers.zeros())`,
        );
      variables.set(name, this.addWeight(name, [...shape], 'float32', initializer));
      return variables.get(name)!.read();
    }
  }
  return new Lambda({ ...settings });
}
