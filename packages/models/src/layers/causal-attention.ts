/**
 * Causal self-attention with several heads (Vaswani et al. 2017, section 3.2) as a layer of
 * TensorFlow.js without weights: from the query, key and value of each position, [n, length, 3 *
 * width], to [n, length, width].
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { layers } from '@tensorflow/tfjs';
import { declareClass } from '../inference/built-in-class.ts';
import { clipConstraintClass } from './clip-constraint.ts';
import { modulatedConv2dClass } from './modulated-conv2d.ts';

type Layer = layers.Layer;
type LayerClass = new (settings: object) => Layer;

interface CausalAttentionSettings {
  readonly name?: string;
  readonly heads: number;
}

/**
 * Makes a layer of multi-head self-attention in which each position sees itself and earlier ones.
 * It has no weights: it takes query, key and value side by side, [n, length, 3 * width], and
 * returns [n, length, width].
 *
 * @example
 * import { causalAttention, type Tf } from 'lockstep';
 *
 * function attention(tf: Tf) {
 *   const queriesKeysValues = tf.layers.dense({ name: 'attention', units: 3 * 128, inputShape: [64, 128] });
 *   return tf.sequential({ layers: [queriesKeysValues, causalAttention(tf, { name: 'heads', heads: 4 })] });
 * }
 */
export function causalAttention(tf: Tf, settings: CausalAttentionSettings): Layer {
  return new (classFor(tf))(settings);
}

/**
 * Lets `tf.loadLayersModel` load exported networks that have causal self-attention, modulated
 * convolutions, clipped weights, or the activation `gelu_new`.
 *
 * @example
 * import * as tf from '@tensorflow/tfjs';
 * import { registerLayers } from 'lockstep';
 *
 * registerLayers(tf);
 * const transformer = await tf.loadLayersModel('model/transformer/model.json');
 */
export function registerLayers(tf: Tf): void {
  classFor(tf);
  modulatedConv2dClass(tf);
  clipConstraintClass(tf);
  // TensorFlow.js converts the names in a model.json to camel case, and then does not know this
  // one.
  const { classNameMap } = tf.serialization.SerializationMap.getMap();
  classNameMap['geluNew'] ??= classNameMap['gelu_new']!;
}

const classes = new WeakMap<Tf, LayerClass>();

function classFor(tf: Tf): LayerClass {
  const known = classes.get(tf);
  if (known !== undefined) return known;

  class CausalAttention extends tf.layers.Layer {
    static readonly className = 'CausalAttention';
    readonly heads: number;

    constructor(settings: CausalAttentionSettings) {
      super(settings);
      this.heads = settings.heads;
    }

    override build(shape: number[]): void {
      const width = shape.at(-1)!;
      if (shape.length !== 3 || !Number.isInteger(width / (3 * this.heads)))
        throw new Error(
          `layer '${this.name}' takes queries, keys and values for ${this.heads} heads, [n, length, 3 * ${this.heads} * size of a head], not [${shape.map((size) => size ?? 'n').join(', ')}]`,
        );
      super.build(shape);
    }

    override computeOutputShape([count, length, width]: number[]): number[] {
      return [count!, length!, width! / 3];
    }

    /** Computes the layer's output from position `start` on. */
    override call(
      inputs: Tensor | Tensor[],
      { start = 0, isTapeRepaired = false }: { start?: number; isTapeRepaired?: boolean } = {},
    ): Tensor {
      // The second derivative of softmax is wrong in plain TensorFlow.js, and nothing says so.
      if (!isTapeRepaired && tf.engine().state.gradientDepth > 1)
        throw new Error(
          `layer '${this.name}' is attention, which cannot be differentiated twice, which a gradient penalty (tf.grad within a loss) needs`,
        );
      return tf.tidy(() =>
        attend(tf, Array.isArray(inputs) ? inputs[0]! : inputs, this.heads, start),
      );
    }

    override getConfig(): ReturnType<Layer['getConfig']> {
      return { ...super.getConfig(), heads: this.heads };
    }
  }
  declareClass(CausalAttention.prototype, CausalAttention.className);
  tf.serialization.registerClass(CausalAttention);
  classes.set(tf, CausalAttention as unknown as LayerClass);
  return CausalAttention as unknown as LayerClass;
}

function attend(tf: Tf, input: Tensor, heads: number, start: number): Tensor {
  const [count, length, all] = input.shape as [number, number, number];
  const width = all / 3;
  const size = width / heads;
  const byHead = (part: Tensor): Tensor =>
    tf.transpose(tf.reshape(part, [count, length, heads, size]), [0, 2, 1, 3]);
  const [queries, key, value] = tf.split(input, 3, 2).map(byHead) as [Tensor, Tensor, Tensor];
  const query = start === 0 ? queries : tf.slice(queries, [0, 0, start, 0]);
  const isLater = tf.greater(
    tf.range(0, length),
    tf.reshape(tf.range(start, length), [length - start, 1]),
  );
  const scores = tf.matMul(tf.mul(query, 1 / Math.sqrt(size)), key, false, true);
  // The exponential of -1e9 is 0, so later positions get no attention.
  const attention = tf.softmax(tf.add(scores, tf.mul(tf.cast(isLater, 'float32'), -1e9)));
  return tf.reshape(tf.transpose(tf.matMul(attention, value), [0, 2, 1, 3]), [
    count,
    length - start,
    width,
  ]);
}
