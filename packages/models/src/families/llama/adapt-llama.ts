/** Gives a recipe the parts for training an adapter on a model of the Llama family. */
import type { Apply, Base, BaseSpec, LayersModel, Recipe, TextSpec, Tf } from '@lockstep/shared';
import {
  type Adapter,
  adapterLayer,
  adapterNetwork,
  referenceLayer,
  tokenMatrices,
} from './adapter.ts';
import { llamaTraits, type Traits } from './architectures.ts';
import { type LlamaConfig, parseLlamaConfig } from './config.ts';
import { createDecoder, type Decoder } from './decoder.ts';
import { gpuBatch } from './gpu-batch.ts';
import { languageWeightName, type LinearModule, modulesOf } from './weights.ts';

export interface LlamaOptions {
  /** Whether LoRA is trained, or else all weights. Default true. */
  readonly lora?: boolean;
  /** LoRA's rank. Default 8. */
  readonly rank?: number;
  /** LoRA's update is scaled by alpha / rank. Default 16. */
  readonly alpha?: number;
  /**
   * The linear layers that LoRA adapts, as PEFT's `target_modules`: 'q_proj,v_proj'. Default 'all'.
   */
  readonly modules?: string;
  /**
   * The ids of tokens whose rows of the embeddings and the output matrix are trained beside LoRA:
   * '1,2', or 'none'. The default, 'auto', trains none, and refuses a base that needs some.
   */
  readonly tokens?: string;
  /**
   * QLoRA: 8 or 4 quantizes the frozen linear layers to so many bits, and the embeddings and output
   * matrix to 8. Default 16: as published.
   */
  readonly bits?: number;
  /**
   * Whether the network keeps a frozen copy of the adapter with which the run began, for
   * `reference`.
   */
  readonly hasReference?: boolean;
  /**
   * Gradient checkpointing: the backward pass computes each block's activations again. Less memory,
   * more time, the same bits.
   */
  readonly recompute?: boolean;
}

export interface AdaptedLlama {
  readonly config: LlamaConfig;
  readonly adapter: Adapter;
  /**
   * For the recipe's `bases`. Of a model that reads images too, it takes the language model alone.
   */
  readonly base: BaseSpec;
  /**
   * Builds the network of the trained weights. The recipe calls it `adapter`, and the pretrained
   * model `base`.
   */
  readonly network: (tf: Tf) => LayersModel;
  /** The model with the weights that a function of the recipe is given. */
  readonly decoder: (context: { readonly tf: Tf; readonly networks: object }) => Decoder;
  /**
   * With `hasReference`: the model as it was when the run began. It shares the frozen weights with
   * `decoder`.
   */
  readonly reference: AdaptedLlama['decoder'];
  /** The recipe's `generate`. `isChat`: whether prompts go through the chat template. */
  readonly generate: (isChat: boolean) => TextSpec<string, 'tokens'>;
  /**
   * The recipe's `onGpu`, for data of `rows` rows of `length` tokens. Undefined if that is too
   * little for a larger batch.
   */
  readonly onGpu: (rows: number, length: number) => Recipe['onGpu'];
}

/**
 * Puts LoRA on a Llama, Qwen, Gemma, Phi, Mistral or SmolLM. `json` is the model's parsed
 * config.json, which a recipe function gets as `base.config`.
 *
 * @example
 * import { adaptLlama, type RecipeArguments, type Recipe } from 'lockstep';
 *
 * // A part of a recipe function. `coordinator recipe llama` prints a whole one, whose loss comes
 * // from `model.decoder`.
 * function networksOf({ base }: RecipeArguments): Pick<Recipe, 'bases' | 'networks'> {
 *   const model = adaptLlama(base?.config, { rank: 16, modules: 'q_proj,v_proj' });
 *   return { bases: { base: model.base }, networks: { adapter: model.network } };
 * }
 */
export function adaptLlama(json: unknown, options: LlamaOptions = {}): AdaptedLlama {
  const config = parseLlamaConfig(json, 'The base model');
  const adapter = adapterFor(options, config);
  const bits = bitsFor(options);
  const { layers, keyValueHeads, headSize, maxPositions } = config;
  const decoderOf =
    (layer: string): AdaptedLlama['decoder'] =>
    ({ tf, networks }) => {
      const { base, adapter: network } = networks as {
        readonly base?: Base;
        readonly adapter?: Apply;
      };
      if (base === undefined || network === undefined)
        throw new Error(
          "adaptLlama needs the recipe to declare a base model called 'base' (in bases) and a network called 'adapter' (in networks)",
        );
      const held = Object.entries(layer === adapterLayer ? network.weights : network.frozenWeights);
      if (held.length === 0)
        throw new Error(
          'adaptLlama needs the option hasReference to compute with the reference model',
        );
      const weights = held.map(([name, tensor]) => [name.slice(layer.length + 1), tensor] as const);
      return createDecoder(
        tf,
        { config, adapter, recompute: options.recompute ?? false },
        base,
        Object.fromEntries(weights),
      );
    };
  const decoder = decoderOf(adapterLayer);
  return {
    config,
    adapter,
    base: {
      rename: languageWeightName,
      needsTrainedTokens: adapter.lora && (options.tokens ?? 'auto') === 'auto',
      ...(bits && { bits: (name) => (tokenMatrices(config).includes(name) ? 8 : bits) }),
    },
    network: (tf) => adapterNetwork(tf, config, adapter, options.hasReference),
    decoder,
    reference: decoderOf(referenceLayer),
    onGpu: gpuBatch,
    generate: (isChat) => ({
      continues: 'tokens',
      context: Math.min(maxPositions, 2 ** 16),
      logits: (context) => decoder(context).logits({ tokens: context.tokens }),
      decode: {
        isChat,
        cacheShapes: (capacity) =>
          Array.from({ length: 2 * layers }, () => [keyValueHeads, capacity, headSize]),
        step: (context) => decoder(context).step(context.tokens, context.positions, context.cache),
      },
    }),
  };
}

/**
 * The bits to which the base is quantized; undefined if it stays as it is. Throws a plain Error.
 */
export function bitsFor({ bits = 16, lora = true }: LlamaOptions): 4 | 8 | undefined {
  if (bits === 16) return undefined;
  if (bits !== 4 && bits !== 8) throw new Error(`bits must be 16, 8 or 4, not ${bits}`);
  if (!lora)
    throw new Error(
      `bits=${bits} quantizes a frozen base model, but lora=false trains all weights. Leave out one of them`,
    );
  return bits;
}

/** Checks the options of an adapter. Throws a plain Error, since its caller names the recipe. */
export function adapterFor(options: LlamaOptions, model: Traits = llamaTraits): Adapter {
  const { lora = true, rank = 8, alpha = 16, modules = 'all', tokens = 'none' } = options;
  const linearModules = modulesOf(model);
  if (!lora) return { lora };
  if (!Number.isInteger(rank) || rank < 1 || rank > 1024)
    throw new Error(`rank must be a whole number from 1 to 1024, not ${rank}`);
  if (!(alpha > 0)) throw new Error(`alpha must be a number above 0, not ${alpha}`);
  const named = ['all', 'all-linear'].includes(modules)
    ? linearModules
    : modules.split(',').map((name) => name.trim());
  const unknown = named.find((name) => !linearModules.includes(name as LinearModule));
  if (unknown !== undefined)
    throw new Error(
      `modules names '${unknown}', but must be 'all' or a list of ${linearModules.join(',')}`,
    );
  if (!/^(auto|none|\d+(,\d+)*)$/.test(tokens))
    throw new Error(`tokens must be auto, none or token ids such as 1,2, not '${tokens}'`);
  const ids = [...new Set(tokens.match(/\d+/g)?.map(Number))];
  return {
    lora,
    rank,
    alpha,
    modules: linearModules.filter((name) => named.includes(name)),
    ...(ids.length > 0 && { tokens: ids }),
  };
}
