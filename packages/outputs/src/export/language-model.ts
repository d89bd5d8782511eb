/**
 * Exports a run that has fine-tuned a language model, in the formats of PEFT, transformers and
 * llama.cpp.
 */
import { basename, dirname, join } from 'node:path';
import { chatFormatOf, servedChatOf } from '@lockstep/data/chats';
import {
  readTokenizerConfig,
  type StoredTokenizer,
  type KnownChats,
  knownChatsOf,
} from '@lockstep/data/core';
import {
  adapterOf,
  type Dtype,
  type FineTuned,
  ggufFiles,
  isGguf,
  peftFiles,
  quantizedBaseOf,
  transformersFiles,
  writeTensorFile,
} from '@lockstep/models';
import {
  type BaseSpec,
  LockstepError,
  type Logger,
  shellWord,
  sizeText,
  writeFileAtomically,
} from '@lockstep/shared';
import type { StoredNetwork, StoredRun } from '../common/stored-run.ts';
import { fillDirectory } from './export-directory.ts';

type Written = ReturnType<typeof peftFiles>;

/** For each format, its files, and how its tool opens the directory or the file of weights. */
const formats = {
  peft: {
    filesOf: peftFiles,
    usage: (directory: string, _: string, { multimodalBase }: Written) =>
      multimodalBase === undefined
        ? `In Python: peft.AutoPeftModelForCausalLM.from_pretrained(${JSON.stringify(directory)})`
        : `In Python: peft.PeftModel.from_pretrained(transformers.AutoModelForImageTextToText.from_pretrained(${JSON.stringify(multimodalBase)}), ${JSON.stringify(directory)})`,
  },
  safetensors: {
    filesOf: transformersFiles,
    usage: (directory: string) =>
      `In Python: transformers.pipeline("text-generation", ${JSON.stringify(directory)})`,
  },
  gguf: {
    filesOf: ggufFiles,
    usage: (directory: string, weights: string, { texts }: Written) => {
      const llamaCpp = `Run it with: llama-cli -m ${shellWord(weights)}`;
      const ollama = `ollama create my-model -f ${shellWord(join(directory, 'Modelfile'))}`;
      return 'Modelfile' in texts ? `${llamaCpp}   or: ${ollama}` : llamaCpp;
    },
  },
} as const;

const onOtherBits =
  'On a base model with another quantization, its outputs differ slightly; --format safetensors or gguf includes the exact base model.';
const withThoseWeights = 'Those rounded weights are in this file, with the adapter added.';

/** PEFT cannot find a base that is a GGUF file by itself. */
function peftOnGguf(directory: string, file: string): string {
  const base = `transformers.AutoModelForCausalLM.from_pretrained(${JSON.stringify(dirname(file))}, gguf_file=${JSON.stringify(basename(file))})`;
  return `In Python: peft.PeftModel.from_pretrained(${base}, ${JSON.stringify(directory)})`;
}

export type LanguageModelFormat = keyof typeof formats;

/**
 * The format that holds what a run has trained and no more. Undefined if it has not fine-tuned a
 * language model.
 */
export function defaultFormatOf(run: StoredRun): LanguageModelFormat | undefined {
  const network = adapterNetworkOf(run);
  return network && (adapterOf(network.manifest)!.lora ? 'peft' : 'safetensors');
}

function adapterNetworkOf({ networks }: StoredRun): StoredNetwork | undefined {
  return networks.find(({ manifest }) => adapterOf(manifest) !== undefined);
}

interface ExportRequest {
  readonly directory: string;
  readonly format: LanguageModelFormat;
  readonly dtype: Dtype | undefined;
}

export async function exportLanguageModel(
  run: StoredRun,
  { directory, format, dtype }: ExportRequest,
  log: Logger,
): Promise<void> {
  const { filesOf, usage } = formats[format];
  const model = await fineTunedOf(run, format, basename(directory));
  const files = await filesOf(model, dtype, log);
  const { weightsName, weights, texts } = files;
  const path = join(directory, weightsName);
  const bytes = await fillDirectory(directory, async (staging) => {
    for (const [name, text] of Object.entries(texts))
      await writeFileAtomically(join(staging, name), text);
    return writeTensorFile(join(staging, weightsName), weights, log);
  });
  const types = [
    ...new Set(
      weights.tensors.filter(({ shape }) => shape.length > 1).map((tensor) => tensor.dtype),
    ),
  ];
  log.info(`Model of step ${run.step}: ${path} (${types.join(' and ')}, ${sizeText(bytes)})`);
  const quantized = quantizedBaseOf(model);
  if (quantized !== undefined)
    log.info(
      `It was trained on ${quantized}. ${format === 'peft' ? onOtherBits : withThoseWeights}`,
    );
  const [file] = model.base.paths as [string];
  if (format === 'peft' && (await isGguf(file))) log.info(peftOnGguf(directory, file));
  else log.info(usage(directory, path, files));
  if (model.systemPrompt !== undefined)
    log.info(
      `Give it the system prompt that it was trained with: ${JSON.stringify(model.systemPrompt)}`,
    );
}

async function fineTunedOf(run: StoredRun, format: string, name: string): Promise<FineTuned> {
  const refuse = (problem: string): never => {
    throw new LockstepError(
      'usage',
      `--format ${format} applies only to a fine-tuned model of the Llama family, but ${run.path} ${problem}.`,
    );
  };
  const network =
    adapterNetworkOf(run) ??
    refuse(`has trained the recipe '${run.recipe.name}'. Leave out --format`);
  const [base] = Object.values(run.settings.bases ?? {});
  const [spec] = Object.values<BaseSpec>(run.recipe.bases ?? {});
  const { config, quantizedBytes } = run.settings.recipe.given?.base ?? {};
  const isQuantized = quantizedBytes !== undefined;
  if (base === undefined || config === undefined || run.tokenizer === undefined)
    return refuse(
      "did not begin with such a model's config.json and tokenizer.json. Train with --init-from and the model's name or folder",
    );
  return {
    name,
    base: {
      config,
      paths: base.files.map(({ path }) => path),
      source: base.source,
      bits: spec?.bits,
      isQuantized,
    },
    adapter: { manifest: network.manifest, weights: network.average ?? network.weights },
    systemPrompt: knownChatsOf(run.dataDecisions).system,
    // What a private run publishes may not tell whether one of its chats had a call or a thought.
    ...(await tokenizerAndChatOf(
      run.tokenizer,
      run.settings.privacy === undefined ? knownChatsOf(run.dataDecisions) : undefined,
    )),
  };
}

async function tokenizerAndChatOf(
  stored: StoredTokenizer,
  chats: KnownChats | undefined,
): Promise<Pick<FineTuned, 'tokenizer' | 'chat'>> {
  const format = await chatFormatOf(stored);
  const config = await readTokenizerConfig(stored);
  const { added_tokens: added = [] } = JSON.parse(stored.json) as {
    added_tokens?: { id: number; content: string }[];
  };
  const [bos, eos] = [config.bos_token, config.eos_token].map(
    (token) =>
      added.find(({ content }) => content === (typeof token === 'string' ? token : token?.content))
        ?.id,
  );
  return {
    tokenizer: {
      json: stored.json,
      config,
      bos,
      eos,
      addsBos: format.textStart.length > 0,
      stops: format.stops,
    },
    chat: servedChatOf(format, config, chats),
  };
}
