/**
 * StyleGAN2's modulated convolution (Karras et al. 2020, arXiv:1912.04958, section 2.2) as a layer
 * of TensorFlow.js.
 */
import type { layers, LayerVariable } from '@tensorflow/tfjs';
import type { Tensor, Tensor4D, Tf } from '@lockstep/shared';

type Layer = layers.Layer;
type LayerClass = new (settings: object) => Layer;

interface ModulatedConv2dSettings {
  readonly name?: string;
  readonly filters: number;
  readonly kernelSize: number;
  /**
   * Whether each output channel is scaled back to the variance of the input. Default true;
   * StyleGAN2's toRGB layers do without.
   */
  readonly demodulate?: boolean;
}

/**
 * The weights beside the kernel are multiplied by these gains when they are used, and so learn more
 * slowly.
 */
const gains = { style: 0.5, bias: 0.2, noise: 0.1 };

/**
 * Makes a convolution whose input channels are scaled by a style. It takes features [n, height,
 * width, channels], a style [n, length] and, if there is a third input, noise [n, height, width, 1]
 * or larger, which it adds with a learned strength. The learning rate is equalized: kernels begin
 * with a deviation of 1, and want a rate of about 0.03.
 *
 * @example
 * import { modulatedConv2d, type Tf } from 'lockstep';
 *
 * function styled(tf: Tf) {
 *   const inputs = [tf.input({ shape: [16, 16, 64] }), tf.input({ shape: [128] })];
 *   return modulatedConv2d(tf, { name: 'conv', filters: 64, kernelSize: 3 }).apply(inputs);
 * }
 */
export function modulatedConv2d(tf: Tf, settings: ModulatedConv2dSettings): Layer {
  return new (modulatedConv2dClass(tf))(settings);
}

const classes = new WeakMap<Tf, LayerClass>();

/**
 * Defines the layer for this instance of TensorFlow.js, once, and registers it for
 * `tf.loadLayersModel`.
 */
export function modulatedConv2dClass(tf: Tf): LayerClass {
  const known = classes.get(tf);
  if (known !== undefined) return known;

  class ModulatedConv2D extends tf.layers.Layer {
    static readonly className = 'ModulatedConv2D';
    readonly settings: Required<Omit<ModulatedConv2dSettings, 'name'>>;
    variables: LayerVariable[] = [];

    constructor(settings: ModulatedConv2dSettings) {
      super(settings);
      const { filters, kernelSize, demodulate = true } = settings;
      this.settings = { filters, kernelSize, demodulate };
    }

    override build(shapes: number[][]): void {
      const [features, style, noise] = shapes;
      if (features?.length !== 4 || style?.length !== 2)
        throw new Error(
          `layer '${this.name}' takes a list of two tensors: features [n, height, width, channels] and a style [n, length]`,
        );
      const { filters, kernelSize } = this.settings;
      const normal = tf.initializers.randomNormal({ stddev: 1 });
      const zeros = tf.initializers.zeros();
      this.variables = [
        this.addWeight(
          'kernel',
          [kernelSize, kernelSize, features[3]!, filters],
          'float32',
          normal,
        ),
        this.addWeight('bias', [filters], 'float32', zeros),
        this.addWeight('style_kernel', [style[1]!, features[3]!], 'float32', normal),
        this.addWeight('style_bias', [features[3]!], 'float32', zeros),
        ...(noise === undefined ? [] : [this.addWeight('noise_strength', [1], 'float32', zeros)]),
      ];
      super.build(shapes);
    }

    override computeOutputShape([features]: number[][]): number[] {
      return features!.with(3, this.settings.filters);
    }

    override call(inputs: Tensor[]): Tensor {
      const weights = this.variables.map((variable) => variable.read());
      return tf.tidy(() => convolve(tf, inputs, weights, this.settings.demodulate));
    }

    override getConfig(): ReturnType<Layer['getConfig']> {
      return { ...super.getConfig(), ...this.settings };
    }
  }
  tf.serialization.registerClass(ModulatedConv2D);
  classes.set(tf, ModulatedConv2D as unknown as LayerClass);
  return ModulatedConv2D as unknown as LayerClass;
}

/**
 * Scales the input and the output where the paper scales the kernel: the result is the same, and
 * all samples share one convolution.
 */
function convolve(
  tf: Tf,
  inputs: readonly Tensor[],
  weights: readonly Tensor[],
  demodulate: boolean,
): Tensor {
  const [features, style, noise] = inputs as [Tensor4D, Tensor, Tensor?];
  const [kernel, bias, styleKernel, styleBias, noiseStrength] = weights as [
    Tensor4D,
    Tensor,
    Tensor,
    Tensor,
    Tensor,
  ];
  const [count, height, width, channels] = features.shape;
  const byChannel = (values: Tensor): Tensor => tf.reshape(values, [count, 1, 1, -1]);

  const affine = tf.mul(tf.matMul(style, styleKernel), gains.style / Math.sqrt(style.shape[1]!));
  const scales = tf.add(affine, tf.add(tf.mul(styleBias, gains.bias), 1));
  const used = demodulate
    ? kernel
    : tf.div<Tensor4D>(kernel, Math.sqrt(kernel.shape[0] * kernel.shape[1] * channels));
  let sums: Tensor = tf.conv2d(tf.mul<Tensor4D>(features, byChannel(scales)), used, 1, 'same');
  if (demodulate) {
    const variances = tf.matMul(tf.square(scales), tf.sum(tf.square(kernel), [0, 1]));
    // Twice the variance, since the leaky ReLU that follows halves it.
    sums = tf.mul(sums, byChannel(tf.rsqrt(tf.add(tf.mul(variances, 0.5), 1e-8))));
  }
  const biased = tf.add(sums, tf.mul(bias, gains.bias));
  if (noise === undefined) return biased;
  return tf.add(
    biased,
    tf.mul(
      tf.slice(noise, [0, 0, 0, 0], [count, height, width, 1]),
      tf.mul(noiseStrength, gains.noise),
    ),
  );
}
