/**
 * Decides which files are the frozen bases of a run, and finds them again when it is resumed. Their
 * weights are never read here.
 */
import { dirname, resolve } from 'node:path';
import {
  describeBase,
  describeResNet,
  findBaseFile,
  isRemote,
  isResNet,
  readBaseConfig,
} from '@lockstep/models/core';
import {
  type BaseFile,
  type BaseSpec,
  commandFor,
  exists,
  type PretrainedBase,
  LockstepError,
  maximumBaseFiles,
  type Recipe,
  type RunBase,
  type RunBases,
  type Logger,
  sizeText,
} from '@lockstep/shared';
import { copyNameOf } from '../../storage/mirror/uploads.ts';
import { readRunConfig } from '../../storage/run/run-directory.ts';
import { readRunMetadata, type RunMetadata } from '../run-metadata.ts';
import type { InitSource } from './source.ts';

/** The inputs that decide the bases of a new run. */
export interface BaseSources {
  readonly recipe: Pick<Recipe, 'name' | 'bases'>;
  readonly recipeFile: string | undefined;
  readonly source: InitSource | undefined;
}

const specsOf = ({ recipe }: BaseSources): [string, BaseSpec][] =>
  Object.entries<BaseSpec>(recipe.bases ?? {});

/**
 * Reads the config.json of the model that `--init-from` names, or of the base of the run or adapter
 * that it names. No weights are downloaded for it.
 *
 * @example
 * (await givenBase(source, say))?.config['model_type']; // 'llama'
 */
export async function readPretrainedBase(
  source: InitSource,
  log: Logger,
): Promise<PretrainedBase | undefined> {
  if (source.kind === 'run') return (await aboutRun(source.directory)).given?.base;
  return readBaseConfig(source.kind === 'adapter' ? source.adapter.base : source.nameOrPath, log);
}

/** Reads a run's metadata. A bare checkpoint has none. */
async function aboutRun(directory: string): Promise<RunMetadata> {
  return readRunMetadata((await readRunConfig(directory).catch(() => undefined)) ?? {});
}

/**
 * The base that `--init-from` names: `NAME=PLACE`, or a published model alone if it can mean only
 * one. Undefined if it names the start of trained networks instead: a run, an adapter, a TF.js
 * model, or `NETWORK=PLACE`.
 */
export function baseNamedBy(
  sources: BaseSources,
): { readonly name: string; readonly nameOrPath: string } | undefined {
  const specs = specsOf(sources);
  if (sources.source === undefined || specs.length === 0) return undefined;
  const { kind, name: named, nameOrPath } = sources.source;
  if (named !== undefined)
    return specs.some(([name]) => name === named) ? { name: named, nameOrPath } : undefined;
  if (kind !== 'published') return undefined;
  const open = specs.length === 1 ? specs : specs.filter(([, { from }]) => from === undefined);
  if (open.length === 1) return { name: open[0]![0], nameOrPath };
  const names = specs.map(([name]) => name);
  const advice = `say which one it is, as in --init-from ${names[0]}=${nameOrPath}`;
  throw new LockstepError(
    'usage',
    `The recipe '${sources.recipe.name}' has the base models ${names.join(', ')}: ${advice}.`,
  );
}

/** Where a recipe says that a base is. A path is relative to the recipe's file. */
export function nameOrPathOf(
  { from }: BaseSpec,
  { recipeFile }: Pick<BaseSources, 'recipeFile'>,
): string | undefined {
  return from === undefined || isRemote(from) ? from : resolve(dirname(recipeFile ?? '.'), from);
}

/**
 * Where the first base is that a recipe names itself: its tokenizer is the run's, unless an option
 * names another.
 */
export function firstNamedBase(sources: BaseSources): string | undefined {
  return specsOf(sources).flatMap(([, spec]) => nameOrPathOf(spec, sources) ?? [])[0];
}

/**
 * Finds and hashes the bases of a run; undefined if its recipe has none. `stored`: those that a
 * resumed run began with.
 *
 * @example
 * const bases = await findBases({ recipe, recipeFile, source }, about?.bases, say);
 */
export async function findBases(
  sources: BaseSources,
  stored: RunBases | undefined,
  log: Logger,
): Promise<RunBases | undefined> {
  const specs = specsOf(sources);
  if (specs.length === 0) return undefined;
  const named = baseNamedBy(sources);
  const { source } = sources;
  // Networks that were trained on a base are of no use on another.
  const known = stored ?? (await basesOfRun(source));
  const adapter = stored === undefined && source?.kind === 'adapter' ? source.adapter : undefined;
  const bases: Record<string, RunBase> = {};
  for (const [name, spec] of specs) {
    const nameOrPath =
      named?.name === name ? named.nameOrPath : (nameOrPathOf(spec, sources) ?? adapter?.base);
    const before = known?.[name];
    const describe = isResNet(spec) ? describeResNet : describeBase;
    const advice = `name it with --init-from ${specs.length === 1 ? '' : `${name}=`}hf:OWNER/NAME, or with a folder that has model.safetensors`;
    if (before !== undefined)
      bases[name] = await findAgain(
        name,
        before,
        named?.name === name ? nameOrPath : undefined,
        nameOrPath,
        log,
      );
    else if (nameOrPath !== undefined)
      log.info(sentenceOn(name, nameOrPath, (bases[name] = await describe(nameOrPath, log))));
    else
      throw new LockstepError(
        'usage',
        `The recipe '${sources.recipe.name}' computes with a pretrained model, '${name}': ${advice}.`,
      );
  }
  const count = Object.values(bases).reduce((sum, { files }) => sum + files.length, 0);
  if (count <= maximumBaseFiles) return bases;
  const advice =
    "Save them in fewer, larger files, with save_pretrained(max_shard_size='5GB') of transformers.";
  throw new LockstepError(
    'init-invalid',
    `The base models have ${count} files, and the limit is ${maximumBaseFiles}. ${advice}`,
  );
}

function sentenceOn(
  name: string,
  nameOrPath: string,
  { sha256, source = nameOrPath, files }: RunBase,
): string {
  const size = sizeText(files.reduce((sum, { bytes }) => sum + bytes, 0));
  return `The base '${name}' is ${source}, and stays frozen: ${size}, SHA-256 ${sha256.slice(0, 12)}.`;
}

async function basesOfRun(source: InitSource | undefined): Promise<RunBases | undefined> {
  if (source?.kind !== 'run' || source.name !== undefined) return undefined;
  const { bases } = await aboutRun(source.directory);
  return bases && withOwnCopies(bases, source.directory);
}

/** Has bases use the copies of their files in a run directory, where it has any. */
export async function withOwnCopies(bases: RunBases, directory: string): Promise<RunBases> {
  const own = async (file: BaseFile): Promise<BaseFile> => {
    const path = resolve(directory, copyNameOf(file));
    return (await exists(path)) ? { ...file, path } : file;
  };
  const found: Record<string, RunBase> = {};
  for (const [name, base] of Object.entries(bases))
    found[name] = { ...base, files: await Promise.all(base.files.map(own)) };
  return found;
}

/**
 * Finds the files of a base that a run began with. `named`: where `--init-from` says that it is;
 * `nameOrPath`: that, or the recipe's.
 */
async function findAgain(
  name: string,
  base: RunBase,
  named: string | undefined,
  nameOrPath: string | undefined,
  log: Logger,
): Promise<RunBase> {
  const refuse = (problem: string): never => {
    const advice = `Restore it, or tell the run where it is now: ${commandFor('coordinator')} --resume --run-dir RUN --init-from ${name}=PLACE`;
    throw new LockstepError(
      'resume-invalid',
      `The base model '${name}' of the run (SHA-256 ${base.sha256.slice(0, 12)}) ${problem}. ${advice}.`,
    );
  };
  const at = async (where: string): Promise<RunBase> => {
    const found = await describeBase(where, log);
    return found.sha256 === base.sha256
      ? { ...base, ...found }
      : refuse(`is not the model at ${where} (${found.sha256.slice(0, 12)})`);
  };
  const isOwnSource = (where: string): boolean =>
    base.source === where || base.source?.startsWith(`${where}@`) === true;
  if (named !== undefined && (isRemote(named) ? !isOwnSource(named) : await exists(named)))
    return at(named);
  const files: BaseFile[] = [];
  for (const file of base.files) {
    const path = await findBaseFile(file, log);
    if (path !== undefined) files.push({ ...file, path });
    else if (base.source !== undefined) return at(base.source);
    else if (await exists(file.path))
      refuse(`has changed: ${file.path} is not the file that the run began with`);
    else
      return nameOrPath !== undefined && (await exists(nameOrPath))
        ? at(nameOrPath)
        : refuse(`is gone: there is no ${file.path}`);
  }
  return { ...base, files };
}
