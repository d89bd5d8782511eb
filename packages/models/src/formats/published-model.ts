import { dirname, join } from 'node:path';
import { exists } from '@lockstep/shared';
import { z } from 'zod';
import type { NamedWeight } from './named-weight.ts';
import { readSafetensors } from './safetensors.ts';
import { besides, invalid, readJsonFile } from './source-file.ts';

export const weightsFile = 'model.safetensors';
export const indexFile = `${weightsFile}.index.json`;

/** Whether a path is that of a safetensors file, or of the index of several. */
export function isPublishedModel(path: string): boolean {
  return /\.safetensors(\.index\.json)?$/.test(path);
}

/** The index of a model in several files, which names the file of each tensor. */
const index = z.object({ weight_map: z.record(z.string().max(1024), z.string().min(1).max(512)) });
/**
 * Reads a model as Hugging Face publishes it. `path`: its safetensors file, or the index of
 * several; config.json is beside it.
 */
export async function readPublishedModel(path: string) {
  const configPath = join(dirname(path), 'config.json');
  const config = (await exists(configPath))
    ? await readJsonFile(configPath, z.record(z.string(), z.unknown()), 'config.json of a model')
    : {};
  const refuse = (problem: string): never =>
    invalid(configPath, `it is not a model's config.json: ${problem}`);
  const { translationOf } = await import('../families/gpt/published.ts');
  const { nameOf, convert, architecture } = translationOf(config, refuse);
  const weights: NamedWeight[] = [];
  for (const file of await filesOf(path)) weights.push(...(await readSafetensors(file, nameOf)));
  for (const weight of weights) convert(weight);
  return { weights, architecture };
}

/** The safetensors files of a model, in the order in which its index names them first. */
export async function filesOf(path: string): Promise<string[]> {
  if (!path.endsWith('.json')) return [path];
  const { weight_map: files } = await readJsonFile(path, index, 'index of safetensors files');
  return [...new Set(Object.values(files))].map((file) => besides(path, file));
}
