/** Finds the tokenizer of a run. */
import { dirname, join } from 'node:path';
import { readTokenizer, type StoredTokenizer } from '@lockstep/data/core';
import {
  fetchConfig,
  fetchTokenizer,
  ggufAt,
  isRemote,
  unpackTokenizer,
} from '@lockstep/models/core';
import { exists, isDirectory, type Logger, tokenizerName } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { locateModel, type ModelLocation } from './initial-weights/source.ts';

/** Reads the tokenizer of `--tokenizer`, or else the one that comes with a pretrained model. */
export async function findTokenizer(
  { tokenizer }: Pick<Options, 'tokenizer'>,
  model: ModelLocation | undefined,
  log: Logger,
): Promise<StoredTokenizer | undefined> {
  if (tokenizer !== undefined) return loadTokenizer(tokenizer, log);
  const beside = model && (await tokenizerBeside(model, log));
  if (beside === undefined) return undefined;
  log.info(`Text becomes tokens by ${beside}, which came with the weights of --init-from.`);
  return readTokenizer(beside);
}

/** Reads the tokenizer at a path or at `hf:OWNER/NAME`. */
export async function loadTokenizer(nameOrPath: string, log: Logger): Promise<StoredTokenizer> {
  return readTokenizer(isRemote(nameOrPath) ? await fetchTokenizer(nameOrPath, log) : nameOrPath);
}

/**
 * Finds the tokenizer.json beside the weights or in their GGUF file, if there is one: they were
 * trained on its tokens.
 */
async function tokenizerBeside(model: ModelLocation, log: Logger): Promise<string | undefined> {
  // A run has its tokenizer, and may have got an export into its directory.
  if (model.kind === 'run') return tokenizerIn(model.directory);
  if (model.kind === 'adapter')
    return (
      (await tokenizerIn(model.path)) ??
      tokenizerBeside(await locateModel(model.adapter.base, log), log)
    );
  const path = isRemote(model.nameOrPath)
    ? await fetchConfig(model.nameOrPath, log)
    : model.nameOrPath;
  const gguf = await ggufAt(path);
  return gguf === undefined ? tokenizerIn(path) : unpackTokenizer(gguf);
}

/** Finds the tokenizer.json in a folder, or beside a file. */
async function tokenizerIn(path: string): Promise<string | undefined> {
  const tokenizer = join((await isDirectory(path)) ? path : dirname(path), tokenizerName);
  return (await exists(tokenizer)) ? tokenizer : undefined;
}
