/**
 * The files of a fine-tuned language model for other tools: an adapter for PEFT, and the merged
 * model for transformers or llama.cpp.
 */
import { dirname } from 'node:path';
import {
  type BaseSpec,
  elementCount,
  LockstepError,
  type Manifest,
  type Logger,
  tokenizerName,
} from '@lockstep/shared';
import {
  adapterLayer,
  adapterOf,
  mergeAdapter,
  tokenDeltaName,
  tokenMatrices,
} from '../families/llama/adapter.ts';
import { languageConfigOf, parseLlamaConfig } from '../families/llama/config.ts';
import { tensorsOfBase } from '../bases/base-files.ts';
import { type BaseTensor, readValues } from '../bases/base-tensors.ts';
import { readRows } from '../bases/untrained-tokens.ts';
import {
  embeddingsName,
  languageWeightName,
  type LlamaWeight,
  llamaWeights,
} from '../families/llama/weights.ts';
import { weightsFile } from '../formats/published-model.ts';
import { invalid } from '../formats/source-file.ts';
import { isCommit, isRemote, parseSource } from '../hub/source.ts';
import type { Dtype } from './dtypes.ts';
import { ggufFile } from './gguf-file.ts';
import { ggufName, ggufTokenizer, type TokenizerJson } from './gguf-tokenizer.ts';
import type { ChatTemplate } from './go-template.ts';
import { llamaMetadata, llamaTensors } from './llama-gguf.ts';
import { modelfileOf } from './modelfile.ts';
import { safetensorsDtypes, safetensorsFile } from './safetensors-file.ts';
import type { OutputTensor, TensorFile } from './tensor-file.ts';

export interface FineTuned {
  /** The model's name in other tools. */
  readonly name: string;
  readonly base: {
    /** Its config.json. */
    readonly config: Readonly<Record<string, unknown>>;
    /** Its safetensors files, or its GGUF file. */
    readonly paths: readonly string[];
    /**
     * How the run has quantized it. Merged models have these rounded weights, to which the adapter
     * was fitted.
     */
    readonly bits?: BaseSpec['bits'];
    /** Whether its file is quantized. */
    readonly isQuantized?: boolean;
    /** `hf:OWNER/NAME@COMMIT`, if it came from the hub. */
    readonly source?: string | undefined;
  };
  /** The network that was trained on top of the base. */
  readonly adapter: { readonly manifest: Manifest; readonly weights: Float32Array };
  readonly tokenizer: {
    /** The contents of tokenizer.json and tokenizer_config.json. */
    readonly json: string;
    readonly config: object;
    /** The ids of `bos_token` and `eos_token`. */
    readonly bos: number | undefined;
    readonly eos: number | undefined;
    /** Whether `bos` is put before a plain text. */
    readonly addsBos: boolean;
    /** The tokens at which generation stops, first the one that ends a turn. */
    readonly stops: readonly number[];
  };
  /** The system prompt that all chats of the data had. */
  readonly systemPrompt?: string | undefined;
  /** Undefined for a model without a chat template. */
  readonly chat: (ChatTemplate & { readonly template: string }) | undefined;
}

/** The files of an export. No weights have been read yet. */
export interface ModelFiles {
  readonly weightsName: string;
  readonly weights: TensorFile;
  /** The other files, by name. */
  readonly texts: Readonly<Record<string, string>>;
  /** The base of an adapter, if it reads images too: transformers opens it with another class. */
  readonly multimodalBase?: string | undefined;
}

/**
 * Names the base on which a model was trained, if that was quantized: another one, or the same in
 * other bits, gives other numbers.
 */
export function quantizedBaseOf({ base }: Pick<FineTuned, 'base'>): string | undefined {
  if (base.isQuantized === true) return `the quantized weights of ${base.paths[0]}`;
  const [matrix] = llamaWeights(parseLlamaConfig(base.config, 'The base model')).filter(
    ({ module }) => module !== undefined,
  );
  const bits = base.bits?.(matrix!.name);
  return bits && `${base.source ?? dirname(base.paths[0]!)}, quantized to ${bits} bits`;
}

/** The adapter alone, for `PeftModel.from_pretrained`. */
export function peftFiles(
  { base, adapter: { manifest, weights }, tokenizer }: FineTuned,
  dtype: Dtype = 'float32',
): ModelFiles {
  const adapter = adapterOf(manifest)!;
  if (!adapter.lora)
    throw new LockstepError(
      'usage',
      'This run has trained all weights, and no LoRA adapter. Use --format safetensors or gguf.',
    );
  const { tokens } = adapter;
  const model = parseLlamaConfig(base.config, 'The base model');
  const matrices = tokens === undefined ? [] : tokenMatrices(model);
  const inPeft = (name: string): string =>
    `base_model.model.${model.isMultimodal ? name.replace(/^model\./, '$&language_model.') : name}`;
  const tensors = manifest.parameters.map(({ name, shape, offset }): OutputTensor => {
    const values = weights.subarray(offset, offset + elementCount(shape));
    const matrix = matrices.find((each) => name === `${adapterLayer}/${tokenDeltaName(each)}`);
    if (matrix === undefined)
      return {
        name: inPeft(name.slice(adapterLayer.length + 1)),
        shape,
        dtype,
        pieces: () => [values],
      };
    return {
      // Whatever its name says, PEFT's tensor holds the whole rows.
      name: inPeft(matrix.replace(/weight$/, 'token_adapter.trainable_tokens_delta')),
      shape,
      dtype,
      async *pieces() {
        for (const [index, row] of (await readRows(base.paths, matrix, tokens!)).entries())
          yield row.map((value, column) => value + values[index * row.length + column]!);
      },
    };
  });
  const atHub =
    base.source !== undefined && isRemote(base.source) ? parseSource(base.source) : undefined;
  const config = {
    peft_type: 'LORA',
    task_type: 'CAUSAL_LM',
    base_model_name_or_path: atHub?.name ?? dirname(base.paths[0]!),
    revision: atHub !== undefined && isCommit(atHub.revision) ? atHub.revision : null,
    r: adapter.rank,
    lora_alpha: adapter.alpha,
    lora_dropout: 0,
    // The part that reads images has layers of the same names.
    target_modules: model.isMultimodal
      ? String.raw`.*\.language_model\..*\.(${adapter.modules.join('|')})`
      : adapter.modules,
    ...(tokens && {
      trainable_token_indices: Object.fromEntries(
        matrices.map((name) => [name.split('.').at(-2)!, tokens]),
      ),
    }),
    bias: 'none',
    inference_mode: true,
  };
  const quantized = quantizedBaseOf({ base });
  const card = quantized && {
    'README.md': `This LoRA adapter was trained on ${quantized}. On a base model with another quantization, its outputs differ slightly.\n`,
  };
  const texts = { 'adapter_config.json': jsonText(config), ...card, ...tokenizerFiles(tokenizer) };
  const multimodalBase = model.isMultimodal ? config.base_model_name_or_path : undefined;
  return {
    weightsName: 'adapter_model.safetensors',
    weights: safetensorsFile(tensors),
    texts,
    multimodalBase,
  };
}

/**
 * The merged language model, for `AutoModelForCausalLM.from_pretrained`. Default: the base's type,
 * or float16 for a quantized one.
 */
export async function transformersFiles(model: FineTuned, wanted?: Dtype): Promise<ModelFiles> {
  const { config, stored, merged } = await openBase(model);
  const published = Object.keys(safetensorsDtypes).find(
    (each) => safetensorsDtypes[each] === stored(embeddingsName).dtype,
  );
  const dtype = wanted ?? (published as Dtype | undefined) ?? 'float16';
  const tensors = llamaWeights(config).map((weight): OutputTensor => ({
    ...weight,
    dtype,
    pieces: () => merged(weight),
  }));
  const { bos, stops } = model.tokenizer;
  const texts = {
    // transformers 5 has renamed torch_dtype.
    'config.json': jsonText({ ...languageConfigOf(model.base.config), torch_dtype: dtype, dtype }),
    'generation_config.json': jsonText({
      bos_token_id: bos,
      ...(stops.length === 0 ? {} : { eos_token_id: stops, pad_token_id: stops[0] }),
    }),
    ...tokenizerFiles(model.tokenizer),
  };
  return { weightsName: weightsFile, weights: safetensorsFile(tensors), texts };
}

/**
 * The merged model with its tokenizer and template in one file, for llama.cpp, and a Modelfile for
 * Ollama.
 */
export async function ggufFiles(
  model: FineTuned,
  dtype: Dtype | undefined,
  log: Logger,
): Promise<ModelFiles> {
  const { config, merged } = await openBase(model);
  const { tokenizer, chat } = model;
  const json = JSON.parse(tokenizer.json) as TokenizerJson;
  const vocabulary = ggufTokenizer(json, config.vocabSize, chat !== undefined, refuseGguf);
  const tokens = vocabulary['tokenizer.ggml.tokens'] as readonly string[];
  // Tools add the first token if the file says so, and then leave it out of the template. Each
  // prompt must have it as often as in training.
  const bosText = tokenizer.addsBos ? tokens[tokenizer.bos!]! : '';
  const addsBos =
    tokenizer.addsBos &&
    (chat?.render([{ role: 'user', content: '' }]).startsWith(bosText) ?? true);
  const metadata = {
    ...llamaMetadata(config, refuseGguf),
    'general.name': ggufName(model.name, json),
    ...vocabulary,
    'tokenizer.ggml.bos_token_id': tokenizer.bos ?? tokenizer.eos ?? tokenizer.stops[0],
    'tokenizer.ggml.eos_token_id': tokenizer.eos ?? tokenizer.stops[0],
    'tokenizer.ggml.eot_token_id': tokenizer.stops[0],
    'tokenizer.ggml.add_bos_token': addsBos,
    'tokenizer.ggml.add_eos_token': false,
    'tokenizer.chat_template': chat?.template,
  };
  const weightsName = 'model.gguf';
  const withoutBos: ChatTemplate | undefined = chat && {
    ...chat,
    render: (messages, tools) => chat.render(messages, tools).slice(addsBos ? bosText.length : 0),
  };
  const stops = tokenizer.stops.flatMap((id) => tokens[id] ?? []);
  const type = dtype ?? 'float16';
  const weights = ggufFile(metadata, llamaTensors(config, type, merged), type);
  const modelfile = modelfileOf(
    { ggufName: weightsName, chat: withoutBos, systemPrompt: model.systemPrompt, stops },
    log,
  );
  return { weightsName, weights, texts: modelfile === undefined ? {} : { Modelfile: modelfile } };
}

function refuseGguf(what: string): never {
  const advice =
    "Export with --format safetensors, and try llama.cpp's convert_hf_to_gguf.py on that";
  throw new LockstepError('usage', `Lockstep cannot write GGUF for ${what}. ${advice}.`);
}

const jsonText = (value: object): string => `${JSON.stringify(value, undefined, 2)}\n`;

function tokenizerFiles({ json, config }: FineTuned['tokenizer']): ModelFiles['texts'] {
  return { [tokenizerName]: json, 'tokenizer_config.json': jsonText(config) };
}

/** The most numbers of the embeddings that are in memory at once. Llama 3 has half a billion. */
const pieceLength = 2 ** 18;

async function openBase({ base, adapter: { manifest, weights } }: FineTuned) {
  const tensors = new Map(
    (await tensorsOfBase(base.paths, languageWeightName)).map((each) => [each.name, each]),
  );
  const stored = (name: string): BaseTensor =>
    tensors.get(name) ?? invalid(base.paths[0]!, `it has no tensor '${name}'`);
  const { lora } = adapterOf(manifest)!;
  return {
    config: parseLlamaConfig(base.config, base.source ?? base.paths[0]!),
    stored,
    /** The values of a weight, with what was trained added to them. */
    async *merged({ name, shape, module }: LlamaWeight): AsyncGenerator<Float32Array> {
      const whole = stored(name);
      if (whole.shape.join() !== shape.join())
        invalid(
          whole.path,
          `'${name}' has the shape [${whole.shape.join(', ')}], which does not match config.json`,
        );
      const [rows, ...rest] = shape as [number, ...number[]];
      const isWhole = !lora || module !== undefined || rest.length === 0;
      const step = isWhole ? rows : Math.ceil(pieceLength / elementCount(rest));
      for (let first = 0; first < rows; first += step) {
        const values = await readValues(whole, base.bits?.(name), {
          first,
          count: Math.min(step, rows - first),
        });
        yield mergeAdapter(name, values, manifest, weights, first);
      }
    },
  };
}
