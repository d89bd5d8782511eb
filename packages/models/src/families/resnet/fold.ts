/** Prepares the published weights of a ResNet for inference. Pure. */
import type { BaseWeight, BaseWeights } from '@lockstep/shared';

/** The epsilon that PyTorch's batch normalization adds to the variance. */
const normEpsilon = 1e-5;
const convolutionName = /^(conv1|layer[1-4]\.\d+\.(?:conv[1-3]|downsample\.0))\.weight$/;
export const supportedResNets = 'such as hf:timm/resnet18.a1_in1k or hf:timm/resnet50.a1_in1k';

/**
 * Folds each batch normalization into the convolution before it: `NAME.kernel` [height, width,
 * inputs, outputs] and `NAME.bias`. The classifier `fc` is left out. Throws for a model with other
 * layers, whose features would be wrong without them.
 */
export function foldResNet(published: BaseWeights): BaseWeights {
  const unused = new Set(Object.keys(published).filter((name) => !name.startsWith('fc.')));
  const take = (name: string): BaseWeight => {
    unused.delete(name);
    return published[name] ?? refuseResNet(`it has no weight '${name}'`);
  };
  const folded: Record<string, BaseWeight> = {};
  for (const name of ['conv1.weight', 'layer4.0.conv1.weight']) take(name);
  for (const layer of Object.keys(published).flatMap(
    (name) => convolutionName.exec(name)?.[1] ?? [],
  )) {
    const { shape, values } = take(`${layer}.weight`);
    const [outputs, inputs, height, width] = shape as [number, number, number, number];
    const norm = layer.replace('conv', 'bn').replace('downsample.0', 'downsample.1');
    const [gain, shift, mean, variance] = ['weight', 'bias', 'running_mean', 'running_var'].map(
      (part) => take(`${norm}.${part}`).values,
    );
    if (layer.endsWith('conv2') && inputs !== take(`${layer.slice(0, -1)}1.weight`).shape[0])
      refuseResNet(`its convolution '${layer}' has groups, as in ResNeXt`);
    const kernel = new Float32Array(values.length);
    const bias = new Float32Array(outputs);
    const taps = height * width;
    for (let output = 0, from = 0; output < outputs; output += 1) {
      const scale = gain![output]! / Math.sqrt(variance![output]! + normEpsilon);
      bias[output] = shift![output]! - mean![output]! * scale;
      for (let input = 0; input < inputs; input += 1)
        for (let tap = 0; tap < taps; tap += 1)
          kernel[(tap * inputs + input) * outputs + output] = values[from++]! * scale;
    }
    folded[`${layer}.kernel`] = { shape: [height, width, inputs, outputs], values: kernel };
    folded[`${layer}.bias`] = { shape: [outputs], values: bias };
  }
  const [other] = unused;
  return other === undefined ? folded : refuseResNet(`it has the weight '${other}'`);
}

function refuseResNet(problem: string): never {
  throw new Error(
    `${problem}, so it is not a plain ResNet with the names of timm or torchvision, ${supportedResNets}`,
  );
}
