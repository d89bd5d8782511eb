/**
 * Models by their names at the Hugging Face Hub (`hf:distilbert/distilgpt2`): which of their files
 * are fetched, and when.
 */
import { join, relative, sep } from 'node:path';
import { exists, type Logger, tokenizerName } from '@lockstep/shared';
import { adapterFiles } from '../formats/peft-adapter.ts';
import { filesOf, indexFile, weightsFile } from '../formats/published-model.ts';
import { configFile, openRepository, type Repository } from './repository.ts';
import { cannotFetch, isRemote } from './source.ts';

/** The files beside config.json that say how to use a model. Few models have them all. */
const optionalFiles = [
  tokenizerName,
  'tokenizer_config.json',
  'special_tokens_map.json',
  'chat_template.jinja',
  'chat_template.json',
  'generation_config.json',
  'preprocessor_config.json',
];

/**
 * Turns `hf:OWNER/NAME` into `hf:OWNER/NAME@COMMIT`, which names the same files for ever. A path is
 * returned as it is.
 */
export async function pinRevision(source: string, log: Logger): Promise<string> {
  return isRemote(source) ? (await openRepository(source, configFile, log)).pinned : source;
}

/**
 * Fetches a model's config.json, tokenizer and chat template, and no weights. Resolves with their
 * folder.
 */
export async function fetchConfig(source: string, log: Logger): Promise<string> {
  const repository = await openRepository(source, configFile, log);
  if (!(await repository.fetch(configFile, log)))
    repository.refuseMissing(
      [configFile],
      `it has no ${configFile}. Name a model that transformers can load`,
    );
  for (const file of optionalFiles) await repository.fetch(file, log);
  return repository.folder;
}

/**
 * Fetches an adapter of PEFT, with its tokenizer if it has one. Resolves with their folder, or with
 * undefined if `source` is no adapter.
 */
export async function fetchAdapter(source: string, log: Logger): Promise<string | undefined> {
  const repository = await openRepository(source, configFile, log);
  const [config, weights] = adapterFiles;
  if ((await repository.fetch(configFile, log)) || !(await repository.fetch(config, log)))
    return undefined;
  for (const file of [weights, ...optionalFiles]) await repository.fetch(file, log);
  return repository.folder;
}

/** The paths of a model's safetensors files in its folder, with slashes. */
async function weightNames(repository: Repository, log: Logger): Promise<string[]> {
  const { folder } = repository;
  const index = join(folder, indexFile);
  // A model in several files that is cached needs no request.
  const isCachedInParts = (await exists(index)) && !(await exists(join(folder, weightsFile)));
  if (!isCachedInParts && (await repository.has(weightsFile, log))) return [weightsFile];
  if (!(await repository.fetch(indexFile, log))) {
    const advice = 'Save it with save_pretrained of transformers, and give that folder';
    repository.refuseMissing(
      [weightsFile, indexFile],
      `it has neither ${weightsFile} nor ${indexFile}. ${advice}`,
    );
  }
  return (await filesOf(index)).map((path) => relative(folder, path).replaceAll(sep, '/'));
}

/**
 * Fetches a whole model, as far as it is not cached. Resolves with the folder of its weights,
 * config.json and tokenizer.
 */
export async function fetchModel(source: string, log: Logger): Promise<string> {
  const folder = await fetchConfig(source, log);
  const repository = await openRepository(source, configFile, log);
  const names = await weightNames(repository, log);
  // A missing shard is found before any is downloaded.
  for (const name of names) if (!(await repository.has(name, log))) refuseMissing(repository, name);
  for (const name of names) await fetchFile(source, name, log);
  return folder;
}

/** Fetches one file of a model. Resolves with its path. */
export async function fetchFile(source: string, name: string, log: Logger): Promise<string> {
  if (name.split(/[/\\]/).some((part) => part === '' || part === '..'))
    cannotFetch(source, `'${name}' is not a file in a model's folder`);
  const repository = await openRepository(source, name, log);
  if (!(await repository.fetch(name, log))) refuseMissing(repository, name);
  return join(repository.folder, name);
}

/** Fetches the tokenizer.json of a model alone. Resolves with its path. */
export async function fetchTokenizer(source: string, log: Logger): Promise<string> {
  const repository = await openRepository(source, tokenizerName, log);
  if (!(await repository.fetch(tokenizerName, log)))
    repository.refuseMissing(
      [tokenizerName],
      `it has no ${tokenizerName}. Name another model, or a file`,
    );
  return join(repository.folder, tokenizerName);
}

function refuseMissing(repository: Repository, name: string): never {
  return repository.refuseMissing([name], `${name} is missing from the repository`);
}
