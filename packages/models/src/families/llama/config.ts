/** The `config.json` of a model of the Llama family. A setting that changes the numbers is either implemented or refused by name. */
import { LockstepError } from '@lockstep/shared';
import { portableLog } from '../../layers/portable-math.ts';

const modelTypes = ['llama', 'mistral', 'qwen2', 'qwen3'] as const;

/** How the frequencies of RoPE are stretched for a longer context than that of pretraining (`originalMaxPositions`). */
export type RopeScaling =
  | { readonly type: 'linear'; readonly factor: number }
  | {
      readonly type: 'llama3';
      readonly factor: number;
      readonly lowFrequencyFactor: number;
      readonly highFrequencyFactor: number;
      readonly originalMaxPositions: number;
    }
  | {
      readonly type: 'yarn';
      readonly factor: number;
      readonly originalMaxPositions: number;
      readonly betaFast: number;
      readonly betaSlow: number;
      readonly attentionFactor: number;
    };

export interface LlamaConfig {
  readonly modelType: (typeof modelTypes)[number];
  readonly vocabSize: number;
  readonly hiddenSize: number;
  readonly intermediateSize: number;
  readonly layers: number;
  readonly heads: number;
  /** Fewer than `heads` with grouped-query attention. */
  readonly keyValueHeads: number;
  readonly headSize: number;
  readonly maxPositions: number;
  readonly normEpsilon: number;
  readonly ropeTheta: number;
  readonly ropeScaling?: RopeScaling | undefined;
  /** A token attends to this many positions, its own included. */
  readonly slidingWindow?: number | undefined;
  /** Whether the embeddings are the output layer too. */
  readonly tiedEmbeddings: boolean;
  readonly qkvBias: boolean;
  readonly outputBias: boolean;
  readonly mlpBias: boolean;
  /** Whether each head's queries and keys are normalized, as in Qwen 3. */
  readonly queryKeyNorm: boolean;
}

type Json = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Json => typeof value === 'object' && value !== null && !Array.isArray(value);

/** Whether a `config.json` names a model type of this family. `parseLlamaConfig` may still refuse its settings. */
export function isLlamaFamily(json: unknown): boolean {
  return isObject(json) && (modelTypes as readonly unknown[]).includes(json['model_type']);
}

/** Reads a `config.json`, with the defaults of transformers. `where` names the model in errors. Throws `init-invalid`. */
export function parseLlamaConfig(json: unknown, where: string): LlamaConfig {
  const refuse = (problem: string): never => {
    throw new LockstepError('init-invalid', `${where} cannot be fine-tuned: its config.json ${problem}.`);
  };
  if (!isObject(json)) return refuse('is not an object of settings');
  if (!isLlamaFamily(json))
    refuse(
      `has the model_type ${JSON.stringify(json['model_type'])}, and only ${modelTypes.join(', ')} are implemented. Give --init-from such a model: Llama 3, SmolLM2, Qwen 2.5, Qwen 3 or Mistral`,
    );
  const modelType = json['model_type'] as LlamaConfig['modelType'];
  refuseUnimplemented(json, refuse);
  const { whole, positive } = readerOf(json, refuse);
  const isOn = (name: string): boolean => json[name] === true;
  const [hiddenSize, heads] = [whole('hidden_size'), whole('num_attention_heads')];
  const usual = defaults[modelType];
  const keyValueHeads = whole('num_key_value_heads', json['num_key_value_heads'] === null ? heads : (usual.keyValueHeads ?? heads));
  const headSize = whole('head_dim', usual.headSize ?? Math.floor(hiddenSize / heads));
  if (heads % keyValueHeads !== 0) refuse(`has ${heads} attention heads, which is no multiple of its ${keyValueHeads} num_key_value_heads`);
  if (headSize % 2 !== 0) refuse(`has heads of the odd size ${headSize}, and RoPE rotates pairs`);
  const maxPositions = whole('max_position_embeddings', usual.maxPositions);
  // transformers 5 writes rope_parameters, with the theta inside.
  const rope = [json['rope_scaling'], json['rope_parameters']].find(isObject) ?? {};
  const hasAttentionBias = modelType !== 'mistral' && modelType !== 'qwen2' && isOn('attention_bias');
  return {
    modelType,
    vocabSize: whole('vocab_size'),
    hiddenSize,
    intermediateSize: whole('intermediate_size'),
    layers: whole('num_hidden_layers'),
    heads,
    keyValueHeads,
    headSize,
    maxPositions,
    normEpsilon: positive('rms_norm_eps', 1e-6),
    ropeTheta: readerOf(rope, refuse).positive('rope_theta', positive('rope_theta', 10_000)),
    ropeScaling: ropeScalingOf(rope, maxPositions, refuse),
    slidingWindow: modelType === 'mistral' && json['sliding_window'] !== null ? whole('sliding_window', 4096) : undefined,
    tiedEmbeddings: isOn('tie_word_embeddings'),
    qkvBias: modelType === 'qwen2' || hasAttentionBias,
    outputBias: hasAttentionBias,
    mlpBias: modelType === 'llama' && isOn('mlp_bias'),
    queryKeyNorm: modelType === 'qwen3',
  };
}

/** What transformers assumes for settings that a `config.json` leaves out, where the model types differ. */
const defaults: Readonly<Record<LlamaConfig['modelType'], Pick<LlamaConfig, 'maxPositions'> & Partial<LlamaConfig>>> = {
  llama: { maxPositions: 2048 },
  mistral: { maxPositions: 131_072, keyValueHeads: 8 },
  qwen2: { maxPositions: 32_768, keyValueHeads: 32 },
  qwen3: { maxPositions: 32_768, keyValueHeads: 32, headSize: 128 },
};

type Refuse = (problem: string) => never;

/** Settings of which one value is implemented. */
const fixedSettings: Json = {
  hidden_act: 'silu',
  attention_dropout: 0,
  partial_rotary_factor: 1,
  use_sliding_window: false,
  rope_interleaved: false,
};

function refuseUnimplemented(json: Json, refuse: Refuse): void {
  for (const [name, only] of Object.entries(fixedSettings))
    if ((json[name] ?? only) !== only)
      refuse(`has ${name} ${JSON.stringify(json[name])}, and only ${JSON.stringify(only)} is implemented. Give --init-from another model`);
  if (isObject(json['quantization_config']))
    refuse('has a quantization_config, and quantized weights are not implemented. Give --init-from the model that it was quantized from');
  const [architecture] = [json['architectures']].flat();
  if (typeof architecture === 'string' && !architecture.endsWith('ForCausalLM'))
    refuse(
      `has the architecture ${architecture}, which does not predict tokens. Give --init-from a model whose name ends in ForCausalLM there`,
    );
}

function ropeScalingOf(rope: Json, maxPositions: number, refuse: Refuse): RopeScaling | undefined {
  const type = rope['rope_type'] ?? rope['type'] ?? 'default';
  const { whole, positive } = readerOf(rope, refuse);
  const refuseSetting = (name: string): never =>
    refuse(`scales RoPE with ${name} ${JSON.stringify(rope[name])}, which is not implemented. Give --init-from another model`);
  if ((rope['partial_rotary_factor'] ?? 1) !== 1) refuseSetting('partial_rotary_factor');
  if (type === 'default') return undefined;
  if (type === 'linear') return { type, factor: positive('factor') };
  const originalMaxPositions = whole('original_max_position_embeddings', maxPositions);
  if (type === 'llama3') {
    const [lowFrequencyFactor, highFrequencyFactor] = [positive('low_freq_factor'), positive('high_freq_factor')];
    return { type, factor: positive('factor'), lowFrequencyFactor, highFrequencyFactor, originalMaxPositions };
  }
  if (type !== 'yarn') return refuseSetting('rope_type' in rope ? 'rope_type' : 'type');
  for (const name of ['mscale', 'mscale_all_dim']) if ((rope[name] ?? undefined) !== undefined) refuseSetting(name);
  if (rope['truncate'] === false) refuseSetting('truncate');
  const factor = positive('factor', maxPositions / originalMaxPositions);
  const attentionFactor = positive('attention_factor', factor > 1 ? 0.1 * portableLog(factor) + 1 : 1);
  return { type, factor, originalMaxPositions, betaFast: positive('beta_fast', 32), betaSlow: positive('beta_slow', 1), attentionFactor };
}

type ReadNumber = (name: string, usual?: number) => number;

function readerOf(json: Json, refuse: Refuse): { readonly whole: ReadNumber; readonly positive: ReadNumber } {
  const reader =
    (kind: string, fits: (value: number) => boolean): ReadNumber =>
    (name, usual) => {
      const value = json[name] ?? usual;
      if (typeof value === 'number' && value > 0 && fits(value)) return value;
      return refuse(value === undefined ? `has no ${name}` : `has ${name} ${JSON.stringify(value)}, which is no ${kind} above 0`);
    };
  return { whole: reader('whole number', Number.isSafeInteger), positive: reader('number', Number.isFinite) };
}
