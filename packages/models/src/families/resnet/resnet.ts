/**
 * ResNet (He et al. 2016) as a frozen base, from the files of timm and torchvision: ResNet-18 to
 * ResNet-152, and the wide ones.
 */
import type { Base, BaseSpec, Tensor, Tensor4D, Tf } from '@lockstep/shared';
import { foldResNet } from './fold.ts';

/** Mean and standard deviation of ImageNet's red, green and blue, from 0 to 1. */
const imageNet = { mean: [0.485, 0.456, 0.406], deviation: [0.229, 0.224, 0.225] };

export interface ResNetOptions {
  /** How many of the four stages are computed. Default 4. */
  readonly stages?: number;
  /** The values of black and white in the images. Default [0, 1]. */
  readonly range?: readonly [number, number];
}

/**
 * Names a pretrained ResNet as a base of a recipe, for `resnetFeatures`. `--init-from` overrides
 * `from`.
 *
 * @example
 * import { type Recipe, resnetBase } from 'lockstep';
 *
 * const bases: Recipe<string, string, string, string, 'resnet'>['bases'] = {
 *   resnet: resnetBase('hf:timm/resnet50.a1_in1k'),
 * };
 */
export function resnetBase(from = 'hf:timm/resnet18.a1_in1k'): BaseSpec {
  return { from, convert: foldResNet };
}

/**
 * Computes the feature maps of images [n, height, width, 1 or 3], one for each stage (`layer1` to
 * `layer4`). The first has a quarter of the height and width, and each further one half of the one
 * before. Channels come last: ResNet-18 has 64, 128, 256 and 512. Gradients reach the pixels.
 *
 * @example
 * import { type Base, resnetFeatures, type Tensor, type Tf } from 'lockstep';
 *
 * function perceptualLoss(tf: Tf, resnet: Base, generated: Tensor, real: Tensor): Tensor {
 *   const [ours, theirs] = [generated, real].map((images) => resnetFeatures(tf, resnet, images, { stages: 2, range: [-1, 1] })[1]!);
 *   return tf.mean(tf.abs(tf.sub(ours!, theirs!)));
 * }
 */
export function resnetFeatures(
  tf: Tf,
  resnet: Base,
  images: Tensor,
  options: ResNetOptions = {},
): Tensor4D[] {
  const { stages = 4, range = [0, 1] } = options;
  const has = (layer: string): boolean => `${layer}.kernel` in resnet.shapes;
  if (!has('conv1'))
    throw new Error('resnetFeatures needs a base model that the recipe declares with resnetBase()');
  if (![1, 2, 3, 4].includes(stages))
    throw new Error(`the option stages of resnetFeatures must be 1 to 4, not ${stages}`);
  if (images.rank !== 4 || ![1, 3].includes(images.shape[3]!))
    throw new Error(
      `a ResNet takes images [n, height, width, 1 or 3], not [${images.shape.join(', ')}]`,
    );

  const convolve = (layer: string, x: Tensor4D, stride = 1): Tensor4D => {
    const kernel = resnet.weight(`${layer}.kernel`) as Tensor4D;
    // With a stride, TensorFlow's 'same' pads one side more than the other, and PyTorch does not.
    const sums =
      stride === 1
        ? tf.conv2d(x, kernel, 1, 'same')
        : tf.conv2d(padded(tf, x, kernel.shape[0] >> 1), kernel, stride, 'valid');
    return tf.add(sums, resnet.weight(`${layer}.bias`));
  };
  const block = (name: string, x: Tensor4D, stride: number): Tensor4D => {
    // A bottleneck has three convolutions, and its stride in the second (ResNet v1.5).
    const strides = has(`${name}.conv3`) ? [1, stride, 1] : [stride, 1];
    const residual = strides.reduce(
      (h, each, index) => convolve(`${name}.conv${index + 1}`, index === 0 ? h : tf.relu(h), each),
      x,
    );
    return tf.relu(
      tf.add<Tensor4D>(
        residual,
        has(`${name}.downsample.0`) ? convolve(`${name}.downsample.0`, x, stride) : x,
      ),
    );
  };

  return tf.tidy(() => {
    const black = range[0];
    const span = range[1] - range[0];
    const mean = tf.tensor1d(imageNet.mean.map((each) => black + each * span));
    const scale = tf.tensor1d(imageNet.deviation.map((each) => 1 / (each * span)));
    // Broadcasting turns one grey channel into three.
    const stem = tf.relu(convolve('conv1', tf.mul(tf.sub(images, mean), scale), 2));
    // Nothing is negative after a ReLU, so zeros pad as minus infinity does.
    let hidden = tf.maxPool(padded(tf, stem, 1), 3, 2, 'valid');
    return Array.from({ length: stages }, (_, stage) => {
      for (let index = 0; has(`layer${stage + 1}.${index}.conv1`); index += 1)
        hidden = block(`layer${stage + 1}.${index}`, hidden, stage > 0 && index === 0 ? 2 : 1);
      return hidden;
    });
  });
}

function padded(tf: Tf, x: Tensor4D, pixels: number): Tensor4D {
  const margins = [0, pixels, pixels, 0].map((each): [number, number] => [each, each]);
  return pixels === 0 ? x : tf.pad(x, margins);
}
