/** Tiny ResNets with random weights, as timm publishes them. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type BaseWeight, elementCount } from '@lockstep/shared';
import { writeSafetensors } from '../../formats/testing.ts';

export interface TinyResNet {
  /** Channels of the first stage, which each further one doubles. Default 8; ResNet-18 has 64. */
  readonly width?: number;
  /** Blocks in each stage. Default one. */
  readonly blocks?: readonly number[];
  /** Whether blocks are those of ResNet-50, with four times the channels. */
  readonly bottleneck?: boolean;
  readonly seed?: number;
}

export function tinyResNet({
  width = 8,
  blocks = [1, 1, 1, 1],
  bottleneck = false,
  seed = 1,
}: TinyResNet = {}): Record<string, BaseWeight> {
  const weights: Record<string, BaseWeight> = {};
  let state = seed;
  const add = (name: string, shape: number[], mean: number, limit: number): void => {
    const uniform = (): number => (state = (state * 48_271) % 2_147_483_647) / 2 ** 30 - 1;
    weights[name] = {
      shape,
      values: Float32Array.from({ length: elementCount(shape) }, () => mean + limit * uniform()),
    };
  };
  const convolution = (
    name: string,
    norm: string,
    inputs: number,
    outputs: number,
    size: number,
  ): void => {
    add(`${name}.weight`, [outputs, inputs, size, size], 0, Math.sqrt(4 / inputs) / size);
    for (const [part, mean] of Object.entries({
      weight: 1,
      bias: 0,
      running_mean: 0,
      running_var: 1,
    }))
      add(`${norm}.${part}`, [outputs], mean, 0.3);
  };
  convolution('conv1', 'bn1', 3, width, 7);
  let channels = width;
  blocks.forEach((count, stage) => {
    const inner = width << stage;
    const [sizes, outputs] = bottleneck ? [[1, 3, 1], 4 * inner] : [[3, 3], inner];
    for (let block = 0; block < count; block += 1) {
      const name = `layer${stage + 1}.${block}`;
      sizes.forEach((size, index) => {
        const from = index === 0 ? channels : inner;
        const to = index === sizes.length - 1 ? outputs : inner;
        convolution(`${name}.conv${index + 1}`, `${name}.bn${index + 1}`, from, to, size);
      });
      if (channels !== outputs)
        convolution(`${name}.downsample.0`, `${name}.downsample.1`, channels, outputs, 1);
      channels = outputs;
    }
  });
  add('fc.weight', [10, channels], 0, 0.1);
  add('fc.bias', [10], 0, 0.1);
  return weights;
}

/** Writes a model's folder, and returns its path. */
export async function writeTinyResNet(folder: string, options: TinyResNet = {}): Promise<string> {
  const weights = tinyResNet(options);
  const tensors = Object.entries(weights).map(([name, { shape, values }]) => [
    name,
    { dtype: 'F32', shape, bytes: new Uint8Array(values.buffer) },
  ]);
  const counter = { dtype: 'I64', shape: [], bytes: new Uint8Array(8) };
  await mkdir(folder, { recursive: true });
  writeSafetensors(join(folder, 'model.safetensors'), {
    'bn1.num_batches_tracked': counter,
    ...Object.fromEntries(tensors),
  });
  const config = {
    architecture: options.bottleneck ? 'resnet50' : 'resnet18',
    num_features: weights['fc.weight']!.shape[1],
  };
  await writeFile(join(folder, 'config.json'), JSON.stringify(config));
  return folder;
}
