/**
 * Reads a LoRA adapter as PEFT saves it: `adapter_config.json` and `adapter_model.safetensors` in a
 * folder.
 */
import { basename, dirname, join, resolve } from 'node:path';
import { exists, type Settings } from '@lockstep/shared';
import { z } from 'zod';
import { fusedModules, languageWeightName, linearModules } from '../families/llama/weights.ts';
import { indexFile, weightsFile } from './published-model.ts';
import { listTensors } from './safetensors.ts';
import { invalid, readJsonFile } from './source-file.ts';

export const adapterFiles = ['adapter_config.json', 'adapter_model.safetensors'] as const;
const [configName, weightsName] = adapterFiles;

export interface PeftAdapter {
  readonly weightsPath: string;
  /** The model that it adapts: a folder, or `hf:OWNER/NAME`. */
  readonly base: string;
  /** The options of `adaptLlama` with which its weights compute what they did. */
  readonly settings: Settings;
  /** The tokens whose rows it has trained. */
  readonly tokens: readonly number[];
}

const pattern = z.record(z.string(), z.unknown()).nullish();
const ids = z.array(z.int().min(0));
const configSchema = z.object({
  peft_type: z.string(),
  base_model_name_or_path: z.string().nullish(),
  revision: z.string().nullish(),
  r: z.int().min(1).default(8),
  lora_alpha: z.number().default(8),
  use_rslora: z.boolean().nullish(),
  use_dora: z.boolean().nullish(),
  rank_pattern: pattern,
  alpha_pattern: pattern,
  trainable_token_indices: z.union([ids, z.record(z.string(), ids)]).nullish(),
});

/**
 * The name of an adapter's tensor as the language model alone would have it. Undefined if it adapts
 * a part that reads images.
 */
export function peftWeightName(stored: string): string | undefined {
  return languageWeightName(stored.replace(/^base_model\.model\./, ''));
}

/**
 * The adapter in a folder, without its weights. Undefined if there is none, or a whole model beside
 * it. Throws `init-invalid`.
 */
export async function findPeftAdapter(nameOrPath: string): Promise<PeftAdapter | undefined> {
  const folder = adapterFiles.some((name) => name === basename(nameOrPath))
    ? dirname(nameOrPath)
    : nameOrPath;
  const has = (name: string): Promise<boolean> => exists(join(folder, name));
  if (
    !(await has(configName)) ||
    (folder === nameOrPath && ((await has(weightsFile)) || (await has(indexFile))))
  )
    return undefined;
  const path = join(folder, configName);
  const weightsPath = join(folder, weightsName);
  const config = await readJsonFile(path, configSchema, 'configuration of a PEFT adapter');
  const { peft_type: type, r: rank, lora_alpha: alpha } = config;
  const isUneven = Object.keys({ ...config.rank_pattern, ...config.alpha_pattern }).length > 0;
  const other =
    type !== 'LORA'
      ? type
      : config.use_dora === true
        ? 'DoRA'
        : isUneven
          ? 'LoRA with a rank_pattern or alpha_pattern'
          : undefined;
  const merge =
    "Merge it into its base with PEFT's merge_and_unload(), and give --init-from the folder that save_pretrained() then writes";
  if (other !== undefined)
    invalid(folder, `it is an adapter of the kind ${other}, and only plain LoRA is read. ${merge}`);
  if (!(await has(weightsName)))
    invalid(
      folder,
      `it is a LoRA adapter without ${weightsName}. Save it again with PEFT's save_pretrained(safe_serialization=True)`,
    );
  const names = (await listTensors(weightsPath)).map(({ name }) => peftWeightName(name));
  const adapts = (module: string): boolean =>
    names.some((name) => name?.endsWith(`.${module}.lora_A.weight`));
  const known = adapts('qkv_proj') || adapts('gate_up_proj') ? fusedModules : linearModules;
  const modules = known.filter(adapts);
  if (modules.length === 0)
    invalid(
      folder,
      `it is a LoRA adapter of layers other than ${linearModules.join(', ')}. ${merge}`,
    );
  const indices = config.trainable_token_indices ?? [];
  const [tokens = [], ...others] = Array.isArray(indices) ? [indices] : Object.values(indices);
  if (others.some((each) => each.join() !== tokens.join()))
    invalid(
      folder,
      `it is a LoRA adapter that trains different tokens in each embedding matrix. ${merge}`,
    );
  return {
    weightsPath,
    tokens,
    base: await baseOf(folder, config),
    settings: {
      lora: true,
      rank,
      // Rank-stabilized LoRA divides by the root of the rank (Kalajdzievski 2023).
      alpha: config.use_rslora === true ? alpha * Math.sqrt(rank) : alpha,
      modules: modules.length === known.length ? 'all' : modules.join(','),
      ...(tokens.length > 0 && { tokens: tokens.join() }),
    },
  };
}

/** Like PEFT, takes a name for a folder if there is one, and else for a model of the Hub. */
async function baseOf(
  folder: string,
  { base_model_name_or_path: name, revision }: z.infer<typeof configSchema>,
): Promise<string> {
  for (const path of name ? [resolve(name), resolve(folder, name)] : [])
    if (await exists(path)) return path;
  if (/^\w[\w.-]*\/\w[\w.-]*$/.test(name ?? ''))
    return `hf:${name}${revision ? `@${revision}` : ''}`;
  const problem = name ? `whose base model is not at ${name}` : 'that names no base model';
  return invalid(
    folder,
    `it is a LoRA adapter ${problem}. Write that model's folder, or its OWNER/NAME at huggingface.co, as base_model_name_or_path into ${configName}`,
  );
}
