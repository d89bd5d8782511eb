/**
 * The `config.json` of a model of the Llama family. A setting that changes the numbers is either
 * implemented or refused by name.
 */
import { LockstepError } from '@lockstep/shared';
import {
  type Architecture,
  architectures,
  type Json,
  llamaTraits,
  type ModelType,
  multimodalTypes,
  type Traits,
} from './architectures.ts';
import { type RopeScaling, ropeScalingOf } from './rope-settings.ts';
import { isObject, readerOf, type Refuse } from './settings-reader.ts';

/** How a block's attention treats positions. */
export interface Positions {
  /** How many elements of a head RoPE turns: its first ones. */
  readonly rotarySize: number;
  readonly ropeTheta: number;
  readonly ropeScaling?: RopeScaling | undefined;
  /** A token attends to this many positions, its own included. */
  readonly slidingWindow?: number | undefined;
}

export interface LlamaConfig extends Positions, Traits {
  readonly modelType: ModelType;
  /** Whether this is the language model of a model that reads images too. */
  readonly isMultimodal: boolean;
  readonly vocabSize: number;
  readonly hiddenSize: number;
  readonly intermediateSize: number;
  readonly layers: number;
  readonly heads: number;
  /** Fewer than `heads` with grouped-query attention. */
  readonly keyValueHeads: number;
  readonly headSize: number;
  /** The longest text. With LongRoPE, the longest for which its short factors hold. */
  readonly maxPositions: number;
  readonly normEpsilon: number;
  /** Queries are divided by the root of this, which is usually `headSize`. */
  readonly queryScalar: number;
  /** Ministral 3 multiplies a query by 1 + beta * log(1 + floor(position / every)). */
  readonly queryGrowth?: { readonly beta: number; readonly every: number } | undefined;
  /**
   * The blocks that treat positions otherwise, and how: those of Gemma 3 with a window, those of
   * SmolLM3 without RoPE.
   */
  readonly otherBlocks?:
    | { readonly blocks: readonly number[]; readonly positions: Partial<Positions> }
    | undefined;
  /** Whether the embeddings are the output layer too. */
  readonly tiedEmbeddings: boolean;
  readonly qkvBias: boolean;
  readonly outputBias: boolean;
  readonly mlpBias: boolean;
}

/** The largest published models have about 130. Each takes memory before a weight is read. */
const maximumLayers = 1000;

const isMultimodal = (json: Json): boolean =>
  Object.hasOwn(multimodalTypes, String(json['model_type']));
const architectureOf = ({ model_type: type }: Json): Architecture | undefined =>
  Object.hasOwn(architectures, String(type)) ? architectures[type as ModelType] : undefined;

/**
 * Whether a `config.json` names a model type of this family. `parseLlamaConfig` may still refuse
 * its settings.
 */
export function isLlamaFamily(json: unknown): boolean {
  return isObject(json) && architectureOf(languageConfigOf(json)) !== undefined;
}

/** The `config.json` of the language model alone, if a model reads images too. Else the same. */
export function languageConfigOf(json: Json): Json {
  if (!isMultimodal(json)) return json;
  const text = {
    model_type: multimodalTypes[String(json['model_type'])],
    ...(isObject(json['text_config']) && json['text_config']),
  };
  // Either place may say that there is an output matrix. If there is none after all, that is
  // noticed, and an unused one would not be.
  const declared = [json, text as Json]
    .map((each) => each['tie_word_embeddings'])
    .filter((each) => typeof each === 'boolean');
  const tying = declared.length === 0 ? {} : { tie_word_embeddings: !declared.includes(false) };
  return { ...text, ...tying, architectures: [architectureOf(text)?.className] };
}

/**
 * Reads a `config.json`, with the defaults of transformers. `where` names the model in errors.
 * Throws `init-invalid`.
 */
export function parseLlamaConfig(json: unknown, where: string): LlamaConfig {
  const refuse = (problem: string): never => {
    throw new LockstepError(
      'init-invalid',
      `${where} cannot be fine-tuned: its config.json ${problem}.`,
    );
  };
  if (!isObject(json)) return refuse('is not a JSON object');
  const languageConfig = languageConfigOf(json);
  const architecture =
    architectureOf(languageConfig) ??
    refuse(
      `has the model_type ${JSON.stringify(languageConfig['model_type'])}, and only ${Object.keys(architectures).join(', ')} are implemented. Give --init-from such a model: Llama 3, Qwen 2.5 or 3, Gemma 3, Phi-3 or 4, Mistral, Ministral 3, or SmolLM2 or 3`,
    );
  refuseOtherModels(json, refuse);
  refuseUnimplemented(languageConfig, architecture, refuse);
  // For these two, null is a value: no groups of heads, and no window.
  const stated = Object.entries(languageConfig).filter(([name, value]) =>
    value === null ? ['num_key_value_heads', 'sliding_window'].includes(name) : value !== undefined,
  );
  const settings: Json = { ...architecture.defaults, ...Object.fromEntries(stated) };
  const { whole, positive } = readerOf(settings, refuse);
  const isOn = (name: string): boolean =>
    architecture.reads.includes(name) && settings[name] === true;
  const hiddenSize = whole('hidden_size');
  const heads = whole('num_attention_heads');
  const layers = whole('num_hidden_layers');
  if (layers > maximumLayers)
    refuse(`has num_hidden_layers ${layers}, and the limit is ${maximumLayers}`);
  const keyValueHeads = whole('num_key_value_heads', heads);
  const headSize = whole('head_dim', Math.floor(hiddenSize / heads));
  if (heads % keyValueHeads !== 0)
    refuse(
      `has ${heads} attention heads, which is not a multiple of its ${keyValueHeads} num_key_value_heads`,
    );
  if (headSize % 2 !== 0) refuse(`has the odd head size ${headSize}, but RoPE needs an even one`);
  return {
    modelType: languageConfig['model_type'] as ModelType,
    isMultimodal: isMultimodal(json),
    vocabSize: whole('vocab_size'),
    hiddenSize,
    intermediateSize: whole('intermediate_size'),
    layers,
    heads,
    keyValueHeads,
    headSize,
    normEpsilon: positive('rms_norm_eps', 1e-6),
    queryScalar: architecture.reads.includes('query_pre_attn_scalar')
      ? positive('query_pre_attn_scalar')
      : headSize,
    ...positionsOf({ settings, reads: architecture.reads, refuse }, headSize),
    otherBlocks: otherBlocksOf({ settings, reads: architecture.reads, refuse }, layers, headSize),
    tiedEmbeddings: settings['tie_word_embeddings'] === true,
    qkvBias: isOn('attention_bias'),
    outputBias: isOn('attention_bias'),
    mlpBias: isOn('mlp_bias'),
    ...llamaTraits,
    ...architecture.traits,
  };
}

function refuseOtherModels(json: Json, refuse: Refuse): void {
  if (isObject(json['quantization_config']))
    refuse(
      'has a quantization_config, and quantized weights are not implemented. Give --init-from the model that it was quantized from',
    );
  const [name] = [json['architectures']].flat();
  const ending = isMultimodal(json) ? 'ForConditionalGeneration' : 'ForCausalLM';
  if (typeof name === 'string' && !name.endsWith(ending))
    refuse(
      `has the architecture ${name}, which does not predict tokens. Give --init-from a model whose architecture ends in ${ending}`,
    );
}

/** Refuses other values of the settings of which one is implemented. */
function refuseUnimplemented(json: Json, { fixed, traits }: Architecture, refuse: Refuse): void {
  const { activation } = { ...llamaTraits, ...traits };
  const defaults = {
    hidden_act: activation,
    attention_dropout: 0,
    use_sliding_window: false,
    rope_interleaved: false,
  };
  for (const [name, only] of Object.entries({ ...defaults, ...fixed }))
    if ((json[name] ?? only) !== only)
      refuse(
        `has ${name} ${JSON.stringify(json[name])}, and only ${JSON.stringify(only)} is implemented. Give --init-from another model`,
      );
}

/** A `config.json` with the defaults of its architecture. */
interface Source extends Pick<Architecture, 'reads'> {
  readonly settings: Json;
  readonly refuse: Refuse;
}

/**
 * RoPE's settings for the blocks of one of `layer_types`. transformers 5 writes `rope_parameters`,
 * with the theta inside.
 */
function ropeOf(
  { rope_scaling: scaling, rope_parameters: parameters }: Json,
  type: 'full_attention' | 'sliding_attention',
): Json {
  const ofType = isObject(parameters) ? parameters[type] : undefined;
  return (
    (type === 'full_attention' ? [scaling, ofType, parameters] : [ofType]).find(isObject) ?? {}
  );
}

function positionsOf(
  { settings, reads, refuse }: Source,
  headSize: number,
): Positions & Pick<LlamaConfig, 'maxPositions' | 'queryGrowth'> {
  const { whole, positive } = readerOf(settings, refuse);
  const original = 'original_max_position_embeddings';
  const rope: Json = {
    ...ropeOf(settings, 'full_attention'),
    ...(reads.includes(original) && { [original]: settings[original] }),
  };
  const ofRope = readerOf(rope, refuse);
  const share = ofRope.positive('partial_rotary_factor', positive('partial_rotary_factor', 1));
  const maxPositions = whole('max_position_embeddings');
  const rotarySize = Math.floor(share * headSize);
  if (
    share !== 1 &&
    (!reads.includes('partial_rotary_factor') || share > 1 || rotarySize % 2 !== 0)
  )
    refuse(
      `has partial_rotary_factor ${share}, which is not implemented for this model_type. Give --init-from another model`,
    );
  const ropeScaling = ropeScalingOf(rope, { maxPositions, rotarySize }, refuse);
  const grows = reads.includes('llama_4_scaling_beta') && Boolean(rope['llama_4_scaling_beta']);
  return {
    maxPositions:
      ropeScaling?.type === 'longrope'
        ? Math.min(maxPositions, ropeScaling.originalMaxPositions)
        : maxPositions,
    rotarySize,
    ropeTheta: ofRope.positive('rope_theta', positive('rope_theta', 10_000)),
    ropeScaling,
    slidingWindow:
      reads.includes('sliding_window') && (settings['sliding_window'] ?? null) !== null
        ? whole('sliding_window')
        : undefined,
    queryGrowth: grows
      ? { beta: ofRope.positive('llama_4_scaling_beta'), every: ofRope.whole(original) }
      : undefined,
  };
}

function otherBlocksOf(
  { settings, reads, refuse }: Source,
  layers: number,
  headSize: number,
): LlamaConfig['otherBlocks'] {
  const { whole, positive } = readerOf(settings, refuse);
  const all = Array.from({ length: layers }, (_, block) => block);
  /**
   * The blocks with the `other` of two values in a list. Without the list, each `interval`th block
   * has `last`, and the rest `first`.
   */
  const blocksWith = <Value>(
    other: Value,
    name: string,
    interval: string,
    [first, last]: readonly [Value, Value],
  ): number[] => {
    const list: unknown =
      settings[name] ?? all.map((block) => ((block + 1) % whole(interval) === 0 ? last : first));
    if (
      !Array.isArray(list) ||
      !all.every((block) => list[block] === first || list[block] === last)
    )
      return refuse(
        `has an invalid ${name}: expected ${JSON.stringify(first)} or ${JSON.stringify(last)} for each of its ${layers} layers`,
      );
    return all.filter((block) => list[block] === other);
  };
  if (reads.includes('no_rope_layers'))
    return {
      blocks: blocksWith(0, 'no_rope_layers', 'no_rope_layer_interval', [1, 0]),
      positions: { rotarySize: 0 },
    };
  if (!reads.includes('sliding_window_pattern')) return undefined;
  const rope = ropeOf(settings, 'sliding_attention');
  return {
    blocks: blocksWith('sliding_attention', 'layer_types', 'sliding_window_pattern', [
      'sliding_attention',
      'full_attention',
    ]),
    positions: {
      ropeTheta: readerOf(rope, refuse).positive('rope_theta', positive('rope_local_base_freq')),
      ropeScaling: ropeScalingOf(
        rope,
        { maxPositions: whole('max_position_embeddings'), rotarySize: headSize },
        refuse,
      ),
      slidingWindow: whole('sliding_window'),
    },
  };
}
