/**
 * Defines, names and merges the weights that are trained on top of the frozen weights W. LoRA (Hu
 * et al. 2021) trains two thin matrices for a linear layer, in PEFT's layout: W + alpha / rank * B
 * A. Full fine-tuning trains a difference of W's shape: W + delta. With all trained weights at
 * zero, both are the base model. Beside LoRA, differences may be trained for single tokens' rows of
 * the embeddings and the output matrix.
 */
import {
  elementCount,
  type LayersModel,
  type Manifest,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { LlamaConfig } from './config.ts';
import { embeddingsName, type LinearModule, llamaWeights, outputName } from './weights.ts';

export type Adapter =
  | { readonly lora: false }
  | {
      readonly lora: true;
      readonly rank: number;
      readonly alpha: number;
      readonly modules: readonly LinearModule[];
      /** The tokens whose rows are trained too. */
      readonly tokens?: readonly number[];
    };

/**
 * The layer that holds the trained weights: their names in a checkpoint begin with this and a
 * slash.
 */
export const adapterLayer = 'adapter';
/** The layer that holds a frozen copy of the weights with which the run began. */
export const referenceLayer = 'reference';
const className = 'LlamaAdapter';

/** The names of the matrices A and B that adapt a published matrix. */
export function loraNames(weight: string): readonly [a: string, b: string] {
  const module = weight.replace(/\.weight$/, '');
  return [`${module}.lora_A.weight`, `${module}.lora_B.weight`];
}

export function deltaName(weight: string): string {
  return `${weight}.delta`;
}

/** The name of the differences of single tokens' rows of a matrix, [tokens, hiddenSize]. */
export function tokenDeltaName(weight: string): string {
  return weight.replace(/\.weight$/, '.token_delta');
}

/** The matrices that have a row for each token. */
export function tokenMatrices(config: LlamaConfig): string[] {
  return [...new Set([embeddingsName, outputName(config)])];
}

export interface AdapterWeight {
  readonly name: string;
  readonly shape: readonly number[];
  /** Initial values are uniform within this distance from 0. */
  readonly limit: number;
}

/** Lists the trained weights. They are initialized as in PEFT: A at random, and B as zeros. */
export function adapterWeights(config: LlamaConfig, adapter: Adapter): AdapterWeight[] {
  const ofLayers = llamaWeights(config).flatMap(({ name, shape, module }): AdapterWeight[] => {
    if (!adapter.lora) return [{ name: deltaName(name), shape, limit: 0 }];
    if (module === undefined || !adapter.modules.includes(module)) return [];
    const [a, b] = loraNames(name);
    const [outputs, inputs] = shape as [number, number];
    return [
      { name: a, shape: [adapter.rank, inputs], limit: 1 / Math.sqrt(inputs) },
      { name: b, shape: [outputs, adapter.rank], limit: 0 },
    ];
  });
  if (!adapter.lora || adapter.tokens === undefined) return ofLayers;
  const shape = [adapter.tokens.length, config.hiddenSize];
  return [
    ...ofLayers,
    ...tokenMatrices(config).map((name) => ({ name: tokenDeltaName(name), shape, limit: 0 })),
  ];
}

/**
 * A network that only holds the trained weights, and the adapter's settings for `adapterOf`.
 * Calling it returns its input. With `hasReference` it holds them a second time, frozen: as zeros,
 * which are the base model, or as `--init-from` gives them.
 */
export function adapterNetwork(
  tf: Tf,
  config: LlamaConfig,
  adapter: Adapter,
  hasReference = false,
): LayersModel {
  class Holder extends tf.layers.Layer {
    static readonly className = className;

    override build(): void {
      for (const { name, shape, limit } of adapterWeights(config, adapter)) {
        const initializer =
          limit === 0 || this.name === referenceLayer
            ? tf.initializers.zeros()
            : tf.initializers.randomUniform({ minval: -limit, maxval: limit });
        this.addWeight(name, [...shape], 'float32', initializer);
      }
    }

    override getConfig(): ReturnType<LayersModel['getConfig']> {
      return {
        ...super.getConfig(),
        adapter: JSON.stringify(adapter),
        ...(this.name === referenceLayer && { copies: adapterLayer }),
      };
    }

    override call(inputs: Tensor | Tensor[]): Tensor {
      return tf.clone([inputs].flat()[0]!);
    }
  }
  const input = tf.input({ name: 'unused', shape: [1] });
  const trained = new Holder({ name: adapterLayer }).apply(input);
  const outputs = hasReference
    ? new Holder({ name: referenceLayer, trainable: false }).apply(trained)
    : trained;
  return tf.model({ name: 'llama-adapter', inputs: input, outputs: outputs as typeof input });
}

/**
 * The settings of the adapter that a network of a checkpoint holds. Undefined for other networks.
 */
export function adapterOf({ topology }: Pick<Manifest, 'topology'>): Adapter | undefined {
  type Layer = { readonly class_name?: string; readonly config: { readonly adapter: string } };
  const { layers } =
    (topology as { readonly config?: { readonly layers?: readonly Layer[] } }).config ?? {};
  const layer = layers?.find((each) => each.class_name === className);
  return layer && (JSON.parse(layer.config.adapter) as Adapter);
}

/**
 * Adds what was trained for a published tensor to its values, in place, and returns them. `flat`:
 * the weights of the adapter's network. `firstRow`: where `weight` begins, if it is a part of a
 * matrix with a row for each token.
 */
export function mergeAdapter(
  name: string,
  weight: Float32Array,
  manifest: Manifest,
  flat: Float32Array,
  firstRow = 0,
): Float32Array {
  const trained = (wanted: string): Float32Array | undefined => {
    const found = manifest.parameters.find((each) => each.name === `${adapterLayer}/${wanted}`);
    return found && flat.subarray(found.offset, found.offset + elementCount(found.shape));
  };
  const adapter = adapterOf(manifest)!;
  if (!adapter.lora) {
    trained(deltaName(name))?.forEach((delta, index) => (weight[index]! += delta));
    return weight;
  }
  const { tokens = [] } = adapter;
  trained(tokenDeltaName(name))?.forEach((delta, index, { length }) => {
    const width = length / tokens.length;
    const offset = (tokens[Math.floor(index / width)]! - firstRow) * width + (index % width);
    if (offset >= 0 && offset < weight.length) weight[offset]! += delta;
  });
  const [a, b] = loraNames(name).map(trained);
  if (a === undefined || b === undefined) return weight;
  const { rank, alpha } = adapter;
  const inputs = a.length / rank;
  const row = new Float64Array(inputs);
  for (let output = 0; output < b.length / rank; output += 1) {
    const values = weight.subarray(output * inputs, (output + 1) * inputs);
    row.set(values);
    for (let inner = 0; inner < rank; inner += 1) {
      const factor = (alpha / rank) * b[output * rank + inner]!;
      for (let input = 0; input < inputs; input += 1)
        row[input]! += factor * a[inner * inputs + input]!;
    }
    values.set(row);
  }
  return weight;
}
