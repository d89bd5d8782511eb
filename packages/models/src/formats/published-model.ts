import { dirname, join } from 'node:path';
import { exists } from '@lockstep/shared';
import { z } from 'zod';
import type { NamedWeight } from './named-weight.ts';
import { readSafetensors } from './safetensors.ts';
import { besides, readJsonFile } from './source-file.ts';

export const weightsFile = 'model.safetensors';
export const indexFile = `${weightsFile}.index.json`;

/** Whether a path is that of a safetensors file, or of the index of several. */
export function isPublishedModel(path: string): boolean {
  return /\.safetensors(\.index\.json)?$/.test(path);
}

/** The index of a model in several files, which names the file of each tensor. */
const index = z.object({ weight_map: z.record(z.string().max(1024), z.string().min(1).max(512)) });
const config = z.object({
  model_type: z.string().optional(),
  n_head: z.int().min(1).optional(),
  activation_function: z.string().max(64).optional(),
  layer_norm_epsilon: z.number().optional(),
  /** Whether scores of attention are divided by the square root of a head's size, as the layer does it here. */
  scale_attn_weights: z.boolean().optional(),
  /** Whether scores of attention are divided by the number of their block as well. */
  scale_attn_by_inverse_layer_idx: z.boolean().optional(),
  /** Whether the logits are products with the embeddings of the tokens, which some files hold twice. */
  tie_word_embeddings: z.boolean().optional(),
});
type Config = z.infer<typeof config>;
/** Settings that a model has if its config.json does not say them: the defaults of transformers. */
const defaults: Readonly<Record<string, Partial<Config>>> = {
  gpt2: { n_head: 12, activation_function: 'gelu_new', layer_norm_epsilon: 1e-5 },
};
/** Names of activation functions in transformers, and what TF.js calls the same function. */
const activations = new Map(Object.entries({ gelu_pytorch_tanh: 'gelu_new', gelu_fast: 'gelu_new', silu: 'swish' }));

/** Reads a model as Hugging Face publishes it. `path`: its safetensors file, or the index of several; config.json is beside it. */
export async function readPublishedModel(path: string) {
  const configPath = join(dirname(path), 'config.json');
  const given: Config = (await exists(configPath)) ? await readJsonFile(configPath, config, 'config.json of a model') : {};
  const described = { ...defaults[given.model_type ?? ''], ...given };
  const { n_head: heads, activation_function: activation, layer_norm_epsilon: epsilon, tie_word_embeddings: isTied = true } = described;
  const nameOf = (tensor: string): string | undefined => (isTied && tensor === 'lm_head.weight' ? undefined : nameHere(tensor));
  const weights: NamedWeight[] = [];
  for (const file of await filesOf(path)) weights.push(...(await readSafetensors(file, nameOf)));
  for (const weight of weights) scaleQueries(weight, described);
  return { weights, architecture: { heads, activation: activation && (activations.get(activation) ?? activation), epsilon } };
}

/** Scales the queries of an attention layer, if the model scales the scores of attention in another way than the layer here. */
function scaleQueries({ name, shape, values }: NamedWeight, { n_head: heads = 1, ...scales }: Config): void {
  const block = /^block(\d+)-attention\/(kernel|bias)$/.exec(name)?.[1];
  if (block === undefined) return;
  const { scale_attn_weights: isByRoot = true, scale_attn_by_inverse_layer_idx: isByBlock = false } = scales;
  // Queries, keys and values, side by side.
  const columns = shape.at(-1)!;
  const width = columns / 3;
  const factor = (isByRoot ? 1 : Math.sqrt(width / heads)) / (isByBlock ? Number(block) : 1);
  if (factor === 1) return;
  for (let start = 0; start < values.length; start += columns)
    for (let column = 0; column < width; column += 1) values[start + column]! *= factor;
}

/** The safetensors files of a model, in the order in which its index names them first. */
export async function filesOf(path: string): Promise<string[]> {
  if (!path.endsWith('.json')) return [path];
  const { weight_map: files } = await readJsonFile(path, index, 'index of safetensors files');
  return [...new Set(Object.values(files))].map((file) => besides(path, file));
}

const embedding = { weight: 'embeddings' };
const norm = { weight: 'gamma', bias: 'beta' };
const dense = { weight: 'kernel', bias: 'bias' };

/**
 * GPT-2's layers (https://huggingface.co/docs/transformers/model_doc/gpt2) and their names here, where blocks, `#`, begin at 1. Kernels are
 * [in, out] in both.
 */
const layers = new Map<string, readonly [layer: string, weights: Readonly<Record<string, string>>]>([
  ['wte', ['tokens', embedding]],
  ['wpe', ['positions', embedding]],
  ['h.#.ln_1', ['block#-norm1', norm]],
  ['h.#.attn.c_attn', ['block#-attention', dense]],
  ['h.#.attn.c_proj', ['block#-projection', dense]],
  ['h.#.ln_2', ['block#-norm2', norm]],
  ['h.#.mlp.c_fc', ['block#-expand', dense]],
  ['h.#.mlp.c_proj', ['block#-contract', dense]],
  ['ln_f', ['norm', norm]],
]);

/** Names of attention masks, which are constants that older files hold as well. */
const masks = /\.attn\.(masked_)?bias$/;

/** Translates the name of a GPT-2 weight: `transformer.h.0.ln_1.weight` -> `block1-norm1/gamma`; undefined for a mask. */
export function nameHere(name: string): string | undefined {
  if (masks.test(name)) return undefined;
  const [, there = '', weight = ''] = /^(?:transformer\.)?(.+)\.(weight|bias)$/.exec(name) ?? [];
  const block = /^h\.(\d+)\./.exec(there)?.[1];
  const [layer, weights] = layers.get(block === undefined ? there : there.replace(block, '#')) ?? [];
  const own = weights?.[weight];
  if (own === undefined) return name.includes('/') ? name : name.replaceAll('.', '/');
  return `${layer!.replace('#', String(Number(block) + 1))}/${own}`;
}
